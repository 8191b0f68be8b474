/** Progress on standard error: one line that is redrawn on a terminal, and elsewhere a new line now and then. */
import { bytes, cell, say } from './output.ts';

const redrawMs = 200;
/** A short transfer prints nothing into a log. */
const logMs = 5_000;

/** `isKept`: the last text stays on a terminal. Disposing ends the line. */
export const statusLine = ({ isKept }: { isKept: boolean }): Disposable & { show(text: string): void } => {
  const { isTTY } = process.stderr;
  let [text, logged] = ['', ''];
  let drawnMs = isTTY ? Number.NEGATIVE_INFINITY : performance.now();
  // With wrapping off, a text that is wider than the terminal still takes one line.
  const redraw = (end = ''): void =>
    void process.stderr.write(`\r\u001b[K\u001b[?7l${cell(text)}\u001b[?7h${end}`);
  return {
    show(next) {
      text = next;
      if (performance.now() - drawnMs <= (isTTY ? redrawMs : logMs) || text === logged) return;
      drawnMs = performance.now();
      if (isTTY) return redraw();
      logged = text;
      say(text);
    },
    [Symbol.dispose]() {
      if (!text || !isTTY) return;
      if (isKept) redraw('\n');
      else process.stderr.write('\r\u001b[K');
    },
  };
};

/** `total` is undefined if it is not known. Disposing ends the line. */
export const progressLine = (label: string): Disposable & { show(done: number, total?: number): void } => {
  const line = statusLine({ isKept: true });
  return {
    ...line,
    show(done, total) {
      const share = total ? ` of ${bytes(total)}, ${Math.floor((100 * done) / total)} %` : '';
      line.show(`${label}: ${bytes(done)}${share}`);
    },
  };
};
