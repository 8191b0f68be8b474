/**
 * typebox and libp2p consist of many hundreds of small modules. Bundled into a few files, they take less of an agent's
 * memory and start-up time. One file for everything would be worse: V8 never returns the memory it needs to parse it.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import manifest from '../../package.json' with { type: 'json' };

/** Whole families, so that no module is loaded both from a bundle and from node_modules. None has native code. */
const bundledImport =
  /(?<=(?:from |import\()')(?:typebox|libp2p|@libp2p|@chainsafe|@multiformats|uint8arraylist)(?:\/[^']+)?(?=')/g;

/** Bundles what `modules` (JavaScript texts) import of those families, and lists the result in `index.json`. */
export const bundleLibraries = (modules: readonly string[], outdir: string): void => {
  const specifiers = [...new Set(modules.flatMap((text) => text.match(bundledImport) ?? []))].sort();
  buildSync({
    absWorkingDir: import.meta.dirname,
    entryPoints: specifiers.map((name) => ({ in: name, out: name })),
    outdir,
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    // Some contain CommonJS that requires Node's built-in modules.
    banner: { js: 'const require = process.getBuiltinModule;' },
    minifyWhitespace: true,
    // Node prints the whole source line of an uncaught error.
    lineLimit: 200,
    legalComments: 'external',
    tsconfigRaw: '{}',
    logLevel: 'error',
  });
  writeFileSync(
    join(outdir, 'index.json'),
    JSON.stringify({ specifiers, dependencies: manifest.dependencies }),
  );
};
