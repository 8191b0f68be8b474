/** What `import test from 'ava'` gives in a worker. Calls go to the file that runs now, also from a helper loaded earlier. */
import type { TestFn } from 'ava';

let current: TestFn;

export const setTest = (test: TestFn): void => {
  current = test;
};

const forward = (target: () => TestFn) =>
  new Proxy(() => {}, {
    apply: (_, __, args) => target()(...args),
    get: (_, name) => (typeof target()[name] === 'function' ? forward(() => target()[name]) : target()[name]),
  });

export default forward(() => current);
