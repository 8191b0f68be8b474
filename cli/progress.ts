/** A progress line on a terminal's standard error; silent elsewhere. */
import { bytes } from './output.ts';

const redrawMs = 200;

/** `total` is undefined if it is not known. Disposing ends the line. */
export const progressLine = (label: string): Disposable & { show(done: number, total?: number): void } => {
  let text = '';
  let drawnMs = 0;
  return {
    show(done, total) {
      if (!process.stderr.isTTY) return;
      const share = total ? ` of ${bytes(total)}, ${Math.floor((100 * done) / total)} %` : '';
      text = `\r${label}: ${bytes(done)}${share}\u001b[K`;
      if (Date.now() - drawnMs <= redrawMs) return;
      drawnMs = Date.now();
      process.stderr.write(text);
    },
    [Symbol.dispose]() {
      if (text) process.stderr.write(`${text}\n`);
    },
  };
};
