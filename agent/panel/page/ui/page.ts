/** The frame of a page: breadcrumbs, title, actions and tabs. */
import { useEffect } from 'preact/hooks';
import { hasStatus } from '../call.ts';
import { type Action, buttons, menu } from './action.ts';
import { type Children, element, html } from './html.ts';
import { type IconName, icon } from './icon.ts';
import type { Live } from './live.ts';
import { failure, loading } from './parts.ts';

export interface Link {
  readonly label: string;
  readonly href: string;
}

export interface Frame {
  readonly title: string;
  /** The pages above this one. */
  readonly parents?: readonly Link[];
  readonly badge?: Children;
  readonly summary?: Children;
  readonly actions?: readonly Action[];
  /** These go into a menu. */
  readonly moreActions?: readonly Action[];
  readonly tabs?: readonly Link[];
}

const tabBar = (tabs: readonly Link[]): Children => {
  const path = location.hash.split('?')[0];
  const current = tabs.find((tab) => tab.href === path) ?? tabs[0];
  return html`<nav class="tabs" aria-label="Sections">
    ${tabs.map((tab) => html`<a key=${tab.href} href=${tab.href} aria-current=${tab === current ? 'page' : undefined}>${tab.label}</a>`)}
  </nav>`;
};

const PageFrame = ({ frame, content }: { readonly frame: Frame; readonly content: Children }): Children => {
  const { title, parents, actions = [], moreActions = [] } = frame;
  useEffect(() => {
    document.title = `${title} · shoal`;
  }, [title]);
  return html`
    <div class="page-head">
      <div>
        ${
          parents &&
          html`<nav class="breadcrumbs" aria-label="Breadcrumbs">
            ${parents.map((parent) => html`<a key=${parent.href} href=${parent.href}>${parent.label}</a>`)}
          </nav>`
        }
        <div class="title"><h1>${title}</h1>${frame.badge}</div>
        ${frame.summary && html`<p class="summary">${frame.summary}</p>`}
      </div>
      <div class="buttons">${buttons(actions)}${menu({ label: 'More actions', content: 'More', actions: moreActions })}</div>
    </div>
    ${frame.tabs && tabBar(frame.tabs)}
    <div class="stack">${content}</div>`;
};

export const page = (frame: Frame, ...content: readonly Children[]): Children =>
  element(PageFrame, { frame, content });

export interface Empty {
  readonly icon: IconName;
  readonly title: string;
  /** What to do next. */
  readonly text: Children;
  readonly action?: Action;
}

export const emptyState = (empty: Empty): Children => html`<div class="empty">
  ${icon(empty.icon)}
  <strong>${empty.title}</strong>
  <p>${empty.text}</p>
  ${empty.action && buttons([{ ...empty.action, isPrimary: false }])}
</div>`;

export const notFoundPage = (text: string, parent: Link): Children =>
  page(
    { title: 'Not found' },
    html`<div class="card">${emptyState({
      icon: 'search',
      title: text,
      text: html`<a href=${parent.href}>Go to ${parent.label}</a>`,
    })}</div>`,
  );

/** The page of one resource, which may be loading or gone. */
export const detailPage = <Value>(
  { value, error }: Live<Value>,
  parent: Link,
  render: (value: Value) => readonly [Frame, ...Children[]],
): Children => {
  if (hasStatus(error, 404)) return notFoundPage('It was deleted, or it belongs to another project.', parent);
  if (value === undefined) return error ? page({ title: parent.label }, failure(error)) : loading();
  const [frame, ...content] = render(value);
  return page({ parents: [parent], ...frame }, failure(error), ...content);
};

/** A titled part of a page, with its own actions. */
export const section = (title: string, actions: readonly Action[], content: Children): Children =>
  html`<section>
    <div class="section-head"><h2>${title}</h2><div class="buttons">${buttons(actions)}</div></div>
    <div class="stack">${content}</div>
  </section>`;
