/** Names the code that is installed now. An agent replaces the disk processes that report another. */
import { statSync } from 'node:fs';
import manifest from '../../../package.json' with { type: 'json' };

/** The file's change time tells two builds of one version apart. */
export const release = `${manifest.version} ${statSync(import.meta.filename).ctimeMs}`;
