/** The serial console, drawn by xterm.js. */
import { FitAddon } from '@xterm/addon-fit';
import { Terminal } from '@xterm/xterm';
import { loadStyles } from '../ui/html.ts';
import type { Connect } from './console-connection.ts';

await loadStyles('/panel/lib/xterm.css');

/** The agent ends a session that sends more than 128 KiB at once, as a large paste would. */
const messageBytesMax = 16_384;

export const connectTerminal: Connect = (target, url, onChange) => {
  const terminal = new Terminal({
    fontFamily: getComputedStyle(target).getPropertyValue('--mono'),
    fontSize: 13,
    scrollback: 5_000,
    theme: { background: '#0b1013', foreground: '#dbe4e8' },
    // A guest must not be able to offer links out of the panel.
    linkHandler: { activate() {} },
  });
  const fit = new FitAddon();
  terminal.loadAddon(fit);
  terminal.open(target);
  const observer = new ResizeObserver(() => fit.fit());
  observer.observe(target);

  const socket = new WebSocket(url, 'binary');
  socket.binaryType = 'arraybuffer';
  socket.onopen = () => {
    onChange(true);
    terminal.focus();
  };
  socket.onclose = () => onChange(false);
  socket.onmessage = ({ data }) => terminal.write(new Uint8Array(data));
  terminal.onData((text) => {
    const bytes = new TextEncoder().encode(text);
    for (let at = 0; at < bytes.length && socket.readyState === WebSocket.OPEN; at += messageBytesMax)
      socket.send(bytes.subarray(at, at + messageBytesMax));
  });

  return {
    async paste(text) {
      if (socket.readyState !== WebSocket.OPEN) throw new Error('The console is disconnected.');
      terminal.paste(text);
    },
    close() {
      socket.close();
      observer.disconnect();
      terminal.dispose();
    },
  };
};
