// Text that agents need at each start and that is dear to make: made once, and anew when what it was made of has changed.
// Agents preload this, so it is JavaScript.
import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { stripTypeScriptTypes } from 'node:module';
import { homedir } from 'node:os';
import { join } from 'node:path';

// In the user's own folder: what stands in a shared one might be somebody else's code.
const cache = join(process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache'), 'shoal');

const hash = (...parts) => {
  const sum = createHash('sha256');
  for (const part of parts) sum.update(part);
  return sum.digest('hex');
};

/** `end` names what the text was made of, and closes the file: another version, or one half written, is not taken for it. */
const find = (path, end) => {
  try {
    const found = readFileSync(path, 'utf8');
    return found.endsWith(end) ? found.slice(0, -end.length) : undefined;
  } catch {
    return undefined;
  }
};

const keep = (folder, path, text) => {
  try {
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    const draft = `${path}.${process.pid}`;
    writeFileSync(draft, text, { mode: 0o600 });
    renameSync(draft, path);
  } catch {
    // A full or read-only disk: then it is made again next time.
  }
};

/** One file in `room` for each `name`, so that the folder does not grow with each release. */
const kept = (room, name, source, make) => {
  const folder = join(cache, room);
  const path = join(folder, `${hash(name)}.js`);
  const end = `\n// ${hash(process.version, source)}\n`;
  const found = find(path, end);
  if (found !== undefined) return found;
  const text = make();
  keep(folder, path, text + end);
  return text;
};

/** A source file without its types. The build fills this cache, so that the first start after `npm ci` is as quick as later ones. */
export const erasedSource = (url, source = readFileSync(new URL(url), 'utf8')) =>
  kept('erased', String(url), source, () => stripTypeScriptTypes(source));
