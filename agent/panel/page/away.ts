/** When this page's host stops answering: say so, name the host in use, and link to the panels of the others. */
import { useEffect, useState } from 'preact/hooks';
import { html } from './html.ts';
import { useLive } from './live.ts';
import { chooseHost, isReached, onReach, otherHosts, substituteHost } from './reach.ts';

const everyMs = 10_000;

const look = () => ({ reached: isReached(), substitute: substituteHost() });

/** Over the page rather than in it: nothing moves when it comes and goes. */
export const Away = () => {
  const [{ reached, substitute }, setReach] = useState(look);
  useEffect(() => onReach(() => setReach(look())), []);
  useLive(chooseHost, everyMs, []);
  if (reached && !substitute) return null;
  const others = otherHosts();
  return html`<aside class="away" role="alert">
    <p><strong>This host does not answer.</strong> ${
      substitute
        ? `The panel now works through ${substitute.name}. Do not reload the page.`
        : 'What you see may be old; the page goes on when the host is back.'
    }</p>
    ${
      others.length > 0 &&
      html`<p>The same panel on other hosts, where you log in again:
        ${others.map(({ name, url }) => html` <a key=${url} href=${`${url}/${location.hash}`}>${name}</a>`)}</p>`
    }
  </aside>`;
};
