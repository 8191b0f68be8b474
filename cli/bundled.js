// Preloaded by agents: resolves the libraries that the build has bundled (packaging/bundle-libraries.ts) to their bundles.
import { existsSync, readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';
import { isDeepStrictEqual } from 'node:util';

const readJson = (url) => JSON.parse(readFileSync(url, 'utf8'));

// The first path applies when this file is part of a build, the second in a checkout.
const index = ['../vendor/index.json', '../dist/vendor/index.json']
  .map((path) => new URL(path, import.meta.url))
  .find(existsSync);
const bundle = index && readJson(index);
const { dependencies } = readJson(new URL('../package.json', import.meta.url));

// If the bundles are missing or outdated, the libraries load from node_modules.
if (bundle && isDeepStrictEqual(bundle.dependencies, dependencies))
  registerHooks({
    resolve: (specifier, context, nextResolve) =>
      bundle.specifiers.includes(specifier)
        ? { url: new URL(`${specifier}.js`, index).href, format: 'module', shortCircuit: true }
        : nextResolve(specifier, context),
  });
