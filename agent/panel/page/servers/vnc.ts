/** The graphical console, drawn by noVNC. */
import RFB from '@novnc/novnc';
import type { Connect } from './console-connection.ts';

const keysyms = { shift: 0xffe1, '\n': 0xff0d, '\t': 0xff09 } as const;
/** On a US keyboard. QEMU presses only the key, and no modifier. */
const needsShift = /[A-Z~!@#$%^&*()_+{}|:"<>?]/;
/** QEMU takes 10 ms for each of a character's four events, and drops what overflows its queue. */
const characterMs = 50;

const type = (screen: RFB, character: string): void => {
  const isShifted = needsShift.test(character);
  if (isShifted) screen.sendKey(keysyms.shift, null, true);
  screen.sendKey(
    character === '\n' || character === '\t' ? keysyms[character] : character.charCodeAt(0),
    null,
  );
  if (isShifted) screen.sendKey(keysyms.shift, null, false);
};

export const connectVnc: Connect = (target, url, onChange) => {
  const screen = new RFB(target, url);
  let isClosed = false;
  screen.scaleViewport = true;
  screen.background = 'none';
  // noVNC takes the focus only by mouse.
  target.querySelector('canvas')?.setAttribute('tabindex', '0');
  target.querySelector('canvas')?.setAttribute('aria-label', "The server's screen");
  screen.addEventListener('connect', () => {
    onChange(true);
    screen.focus({ preventScroll: true });
  });
  screen.addEventListener('disconnect', () => {
    isClosed = true;
    onChange(false);
  });
  return {
    close() {
      if (!isClosed) screen.disconnect();
    },
    async paste(text) {
      for (const [at, character] of [...text].entries()) {
        if (isClosed) throw new Error(`The console was disconnected after ${at} characters.`);
        type(screen, character);
        await new Promise((resolve) => setTimeout(resolve, characterMs));
      }
    },
    sendCtrlAltDel: () => screen.sendCtrlAltDel(),
  };
};
