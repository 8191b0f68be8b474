/** The graphical console, drawn by noVNC. */
import RFB from '@novnc/novnc';
import type { Connect } from './console-connection.ts';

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
    sendCtrlAltDel: () => screen.sendCtrlAltDel(),
  };
};
