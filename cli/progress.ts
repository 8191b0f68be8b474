/** Progress on standard error: one line that is redrawn on a terminal, and elsewhere a new line now and then. */
import { bytes, say } from './output.ts';

const redrawMs = 200;
/** A short transfer prints nothing into a log. */
const logMs = 5_000;

/** `total` is undefined if it is not known. Disposing ends the line. */
export const progressLine = (label: string): Disposable & { show(done: number, total?: number): void } => {
  const { isTTY } = process.stderr;
  let text = '';
  let drawnMs = isTTY ? Number.NEGATIVE_INFINITY : performance.now();
  const redraw = (end = ''): void =>
    void process.stderr.write(`\r${text.replace(/\p{Cc}/gu, '?')}\u001b[K${end}`);
  return {
    show(done, total) {
      const share = total ? ` of ${bytes(total)}, ${Math.floor((100 * done) / total)} %` : '';
      text = `${label}: ${bytes(done)}${share}`;
      if (performance.now() - drawnMs <= (isTTY ? redrawMs : logMs)) return;
      drawnMs = performance.now();
      if (isTTY) redraw();
      else say(text);
    },
    [Symbol.dispose]() {
      if (text && isTTY) redraw('\n');
    },
  };
};
