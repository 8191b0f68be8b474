/** The documents in the Debian package: the manual, the man page, the changelog and the licence. */
import { cpSync, globSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import manifest from '../../package.json' with { type: 'json' };
import { program } from '../program.ts';
import { sourceRoot } from './build.ts';
import { manPage } from './man-page.ts';

export interface Signature {
  /** `NAME <ADDRESS>`. */
  readonly maintainer: string;
  readonly date: Date;
}

const copyright = `shoal is licensed under the Apache License, Version 2.0. On Debian systems its text is in
/usr/share/common-licenses/Apache-2.0.

Copyright (C) the shoal project's contributors.

The package includes Node.js and libraries from npm. Each has its licence beside it, below /usr/lib/shoal/node_modules.
The licences of the libraries in the manual's site are in /usr/lib/shoal/dist/manual/licences.txt.gz.

It includes Secure Boot certificates, Copyright (C) Microsoft Corporation, under BSD-2-Clause-Patent. That licence is
beside them, in /usr/lib/shoal/dist/agent/hypervisor/secure-boot/microsoft.
`;

const changelog = ({
  maintainer,
  date,
}: Signature): string => `shoal (${manifest.version}) unstable; urgency=medium

  * Release ${manifest.version}. /usr/share/doc/shoal/CHANGELOG.md lists the changes.

 -- ${maintainer}  ${date.toUTCString().replace('GMT', '+0000')}
`;

export const addDocuments = (root: string, signature: Signature): void => {
  const folder = join(root, 'usr/share/doc/shoal');
  const compress = (path: string, text: string): void => {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, gzipSync(text, { level: 9 }));
  };
  // The pages keep their names and places, so that their links work.
  for (const path of ['docs', ...globSync('*.md', { cwd: sourceRoot })])
    cpSync(join(sourceRoot, path), join(folder, path), { recursive: true });
  rmSync(join(folder, 'docs/.vitepress'), { recursive: true });
  writeFileSync(join(folder, 'copyright'), copyright);
  compress(join(folder, 'changelog.gz'), changelog(signature));
  compress(join(root, 'usr/share/man/man1/shoal.1.gz'), manPage(program, signature.date));
};
