// Erases the types of a source file once after each change of it. Node's own eraser is a WebAssembly program that takes
// 20 MB for as long as the process lives; node's compile cache would spare an agent the eraser, but holds 15 MB of V8's code
// in memory and starts it no sooner.
import { registerHooks } from 'node:module';
import { erasedSource } from './kept.js';

registerHooks({
  load(url, context, nextLoad) {
    if (!url.startsWith('file:') || !url.endsWith('.ts')) return nextLoad(url, context);
    return { format: 'module', source: erasedSource(url), shortCircuit: true };
  },
});
