import { readFileSync } from 'node:fs';
import test from 'ava';
import { sourceFiles } from './floors.ts';

/** The agent's HTTP clients outside `agent/outbound/`, and why they cannot use it. */
const exceptions = {
  'agent/base/node-http.ts': 'only loads the module, and its users are checked',
  'agent/hypervisor/esx/vim.ts': "opens a console's WebSocket on a socket of remote/https.ts",
  'agent/hypervisor/remote/https.ts': 'pins a fingerprint, and hands its socket to other protocols',
  'agent/hypervisor/xenserver/xen-api.ts': "asks for a console's tunnel on such a socket",
  'agent/peer/bulk/bulk-client.ts': "calls other hosts, on sockets that are pinned to the hosts' keys",
  'agent/peer/bulk/upgrade.ts': 'turns such a socket into a stream',
};

const clientModule = /^(node:)?http[s2]?$|\/node-http\.ts$|^undici($|\/)/;
const serverNames = ['createServer', 'STATUS_CODES'];

const isHarmless = (imported: string): boolean =>
  imported.startsWith('type ') ||
  (imported.match(/[^{},\s][^{},]*/g) ?? []).every(
    (name) => name.startsWith('type ') || serverNames.includes(name.split(' ')[0]),
  );

const makesRequests = (text: string): boolean => {
  const code = text.replace(/\/\*[\s\S]*?\*\/|^\s*\/\/.*/gm, '');
  const imports = [...code.matchAll(/^import ([^;]*?) from '([^']+)'/gm)];
  const loads = [...code.matchAll(/\b(?:import|getBuiltinModule|require)\(([^)]*)\)/g)];
  // Many files have a function, a parameter or a method of their own with this name.
  const ownsFetch = /\b(const|async) fetch\b|\bfetch: |\bfetch\([^()]*\)(: | \{)/.test(code);
  return (
    imports.some(([, imported, module]) => clientModule.test(module) && !isHarmless(imported)) ||
    loads.some(([, given]) => given.split("'").some((module) => clientModule.test(module))) ||
    /\bglobalThis\.fetch\b/.test(code) ||
    (/(?<![.\w])fetch\(/.test(code) && !ownsFetch)
  );
};

test('outbound: the agent makes HTTP requests through agent/outbound/, or says why not', (t) => {
  const found = sourceFiles()
    .filter((file) => /^agent\/(?!outbound\/|panel\/page\/)/.test(file))
    .filter((file) => makesRequests(readFileSync(file, 'utf8')));
  t.deepEqual(found, Object.keys(exceptions), 'use agent/outbound/send.ts');
});

test('outbound: each way to a client is seen, and servers and types are not', (t) => {
  const clients = [
    "import { createServer, request as ask } from 'node:https';",
    "import http from 'node:http';",
    "import { request } from '../base/node-http.ts';",
    "const { Agent } = await import('undici');",
    "getBuiltinModule(isSecure ? 'node:https' : 'node:http');",
    'await fetch(url);',
    'const fetch = globalThis.fetch;',
  ];
  const others = [
    "import type { Agent } from 'node:http';",
    "import { createServer, type Server } from 'node:https';",
    'const fetch = (id) => read(id); fetch(1); chunks.fetch(2);',
  ];
  t.deepEqual([...clients, ...others].filter(makesRequests), clients);
});
