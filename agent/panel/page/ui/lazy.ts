/** A component whose module, with the libraries that it imports, is fetched when it is first shown. */
import { type Children, element } from './html.ts';
import { useLive } from './live.ts';
import { whenLoaded } from './parts.ts';

export const lazy = <Props extends object>(
  load: () => Promise<(props: Props) => Children>,
): ((props: Props) => Children) => {
  let loaded: ((props: Props) => Children) | undefined;
  const Lazy = (props: Props): Children => {
    const live = useLive(
      async () => {
        loaded ??= await load().catch(() => {
          throw new Error('Cannot load this part of the panel. Reload the page.');
        });
        return loaded;
      },
      { periodMs: Infinity },
    );
    return whenLoaded(loaded ? { value: loaded } : live, (component) => element(component, props));
  };
  return (props) => element(Lazy, props);
};
