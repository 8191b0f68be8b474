/** A server's graphical console, serial console and console log. */
import { useEffect, useRef, useState } from 'preact/hooks';
import { compute } from '../api.ts';
import { ApiError, urlOf } from '../call.ts';
import { buttons } from '../ui/action.ts';
import { saveFile } from '../ui/copy.ts';
import { confirm, openForm } from '../ui/form.ts';
import { type Children, element, html } from '../ui/html.ts';
import { useLive } from '../ui/live.ts';
import { logView } from '../ui/log-view.ts';
import { emptyState } from '../ui/page.ts';
import { badge, whenLoaded } from '../ui/parts.ts';
import type { Connect, Connection } from './console-connection.ts';
import { act, hostOf, isRunning, type Server } from './server.ts';

interface TabProps {
  readonly server: Server;
}

const kinds = {
  vnc: {
    type: 'novnc',
    hint: 'Click the screen to type.',
    load: async (): Promise<Connect> => (await import('./vnc.ts')).connectVnc,
  },
  serial: {
    type: 'serial',
    hint: 'Press Enter for a prompt.',
    load: async (): Promise<Connect> => (await import('./terminal.ts')).connectTerminal,
  },
} as const;

type Protocol = keyof typeof kinds;

/** The API's URL may name another address of the cluster. The page may only call the one that it uses. */
const socketUrlOf = async (server: Server, protocol: Protocol): Promise<string> => {
  const { remote_console } = await compute.call('POST /servers/:serverId/remote-consoles', {
    serverId: server.id,
    body: { remote_console: { protocol, type: kinds[protocol].type } },
  });
  const token = new URL(remote_console.url).searchParams.get('token') ?? '';
  return urlOf(`/console/socket?${new URLSearchParams({ token })}`).replace(/^http/, 'ws');
};

/** A screen takes 20 in a second. */
const typedCharsMax = 2_000;

const checkTypeable = (text: string): string | false => {
  const [other] = /[^\t\n -~]/u.exec(text) ?? [];
  if (other) return `A US keyboard cannot type "${other}".`;
  return text.length > typedCharsMax && `At most ${typedCharsMax} characters can be typed at once.`;
};

/** A page may read the clipboard only over HTTPS, so the user pastes into a field. */
const openPaste = (protocol: Protocol, connection: Connection): void =>
  openForm('Paste text', {
    fields: [
      {
        name: 'text',
        label: 'Text',
        type: 'textarea',
        ...(protocol === 'vnc' && {
          check: checkTypeable,
          hint: 'It is typed key by key, so the guest needs the US keyboard layout.',
        }),
      },
    ],
    submitLabel: 'Paste',
    submit: ({ text }) => connection.paste(text),
  });

const unavailable = (title: string, text: string, retry?: () => void): Children =>
  html`<div class="card">
    ${emptyState({ icon: 'server', title, text, ...(retry && { action: { label: 'Try again', run: retry } }) })}
  </div>`;

const Console = ({ server, protocol }: TabProps & { readonly protocol: Protocol }): Children => {
  const [state, setState] = useState<'Connecting' | 'Connected' | 'Disconnected' | Error>('Connecting');
  const [attempt, setAttempt] = useState(0);
  const [screen, toolbar] = [useRef<HTMLElement>(null), useRef<HTMLElement>(null)];
  const connection = useRef<Connection | undefined>(undefined);

  useEffect(() => {
    let isWanted = true;
    setState('Connecting');
    Promise.all([kinds[protocol].load(), socketUrlOf(server, protocol)])
      .then(([connect, url]) => {
        if (!isWanted || !screen.current) return;
        connection.current = connect(screen.current, url, (isOpen) => {
          if (isWanted) setState(isOpen ? 'Connected' : 'Disconnected');
        });
      })
      .catch((error: Error) => isWanted && setState(error));
    return () => {
      isWanted = false;
      connection.current?.close();
      connection.current = undefined;
    };
  }, [attempt, hostOf(server)]);

  const reconnect = (): void => setAttempt(attempt + 1);
  if (state instanceof Error) return unavailable('This console is not available', state.message, reconnect);

  // The guest gets every other key, Tab included, so the keyboard needs a way out.
  const release = (event: KeyboardEvent): void => {
    if (!event.ctrlKey || event.key !== ']') return;
    event.stopPropagation();
    toolbar.current?.querySelector('button')?.focus();
  };
  const sendCtrlAltDel = async (): Promise<void> => connection.current?.sendCtrlAltDel?.();
  return html`
    <div class="console-bar" ref=${toolbar}>
      <span role="status">${badge(state, state === 'Connected' ? 'good' : state === 'Connecting' ? 'busy' : 'warning')}</span>
      <small>${kinds[protocol].hint} Ctrl+] releases the keyboard.</small>
      ${buttons([
        { label: 'Reconnect', when: state === 'Disconnected', isPrimary: true, run: reconnect },
        {
          label: 'Paste text',
          when: state === 'Connected',
          run: () => connection.current && openPaste(protocol, connection.current),
        },
        { label: 'Full screen', run: () => void screen.current?.parentElement?.requestFullscreen() },
        {
          label: 'Ctrl+Alt+Del',
          when: protocol === 'vnc' && state === 'Connected',
          run: () => confirm('Send', 'Ctrl+Alt+Del', 'Most Linux guests reboot at once.', sendCtrlAltDel),
        },
      ])}
    </div>
    <div class="screen" onKeyDownCapture=${release}><div ref=${screen} /></div>`;
};

const consoleTab =
  (protocol: Protocol) =>
  ({ server }: TabProps): Children =>
    isRunning(server)
      ? element(Console, { server, protocol })
      : unavailable('The server is not running', 'The console connects as soon as the server runs.');

export const GraphicalConsole = consoleTab('vnc');
export const SerialConsole = consoleTab('serial');

/** A terminal's escape sequences, and control characters other than tab and newline. */
const controlCodes = /\p{Cc}(?<![\t\n])(?:\[[0-?]*[ -/]*[@-~])?/gu;

export const ConsoleLog = ({ server }: TabProps): Children => {
  const live = useLive(async () =>
    ((await act(server, 'os-getConsoleOutput', {})).output ?? '').replace(controlCodes, ''),
  );
  if (live.value === undefined && live.error instanceof ApiError)
    return unavailable('The log is not available', live.error.message);
  return whenLoaded(live, (text) =>
    text === ''
      ? unavailable('The log is empty', 'What the guest writes to its serial port appears here.')
      : html`
        <div class="console-bar">
          <small>The latest output of the serial port.</small>
          ${buttons([{ label: 'Download', run: () => saveFile(`${server.name}.log`, text) }])}
        </div>
        ${logView('Console log', text)}`,
  );
};
