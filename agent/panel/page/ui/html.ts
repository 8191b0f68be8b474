/** Markup is a tagged template. Values in it become text or attributes, and are never parsed as HTML. */
import { type ComponentChildren, type FunctionComponent, h } from 'preact';

export { html } from 'htm/preact';
export type Children = ComponentChildren;

/** An element of a component, with its props type-checked, which `html` cannot do. */
export const element = <Props extends object>(
  component: (props: Props) => Children,
  props: Props,
): Children => h(component as FunctionComponent<object>, props);

/** For a library's style sheet, which only some pages need. */
export const loadStyles = (href: string): Promise<unknown> =>
  new Promise((resolve) => {
    const link = Object.assign(document.createElement('link'), { rel: 'stylesheet', href });
    link.onload = link.onerror = resolve;
    // First, so that the panel's own rules win.
    document.head.prepend(link);
  });
