/** Asks a process of shoal what it holds after a full collection. */
import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { textOf } from '../agents/processes.ts';
import { until } from '../until.ts';

/** An addon that exports the bytes in use by malloc, as of each load. Resident memory varies by 20 MiB with fragmentation. */
const mallocAddon = `#include <malloc.h>
int napi_create_double(void *env, double value, void **result);
void *napi_register_module_v1(void *env, void *exports) {
  struct mallinfo2 info = mallinfo2();
  napi_create_double(env, info.uordblks + info.hblkhd, &exports);
  return exports;
}`;

/** Runs in each process, from its source text. Sizes are in MiB. */
const answerSignals = (folder: string): void => {
  const [fs, v8, inspector] = ['fs', 'v8', 'inspector/promises'].map((name) =>
    process.getBuiltinModule(name),
  );
  /** A `boundedMap` cannot leak, but grows for hours until it is full. */
  const emptyCaches = async (): Promise<void> => {
    const session = new inspector.Session();
    session.connect();
    const { result } = await session.post('Runtime.evaluate', { expression: 'Object.prototype' });
    const { objects } = await session.post('Runtime.queryObjects', { prototypeObjectId: result.objectId });
    const { exceptionDetails } = await session.post('Runtime.callFunctionOn', {
      objectId: objects.objectId,
      functionDeclaration: `function () {
        for (const each of this)
          if (Object.getOwnPropertyDescriptor(each, Symbol.toStringTag)?.value === 'LRUCache') each.clear();
      }`,
    });
    session.disconnect();
    if (exceptionDetails) throw new Error(exceptionDetails.exception.description);
  };
  const timer = setTimeout(() => {});
  clearTimeout(timer);
  process.on('SIGUSR2', async () => {
    await emptyCaches();
    // Each of these collects the heap.
    const [timers, promises] = [timer.constructor, Promise].map((kind) => v8.queryObjects(kind));
    const { used_heap_size, external_memory } = v8.getHeapStatistics();
    const code = v8.getHeapCodeStatistics();
    const anonymousKiB = /^RssAnon:\s+(\d+)/m.exec(fs.readFileSync('/proc/self/status', 'utf8'))[1];
    const malloc = { exports: {} };
    process.dlopen(malloc, `${folder}/malloc.node`);
    const held = {
      heap: (used_heap_size - code.code_and_metadata_size - code.bytecode_and_metadata_size) / 2 ** 20,
      buffers: external_memory / 2 ** 20,
      native: malloc.exports / 2 ** 20,
      resident: anonymousKiB / 1_024,
      files: fs.readdirSync('/proc/self/fd').length,
      handles: process.report.getReport().libuv.length,
      timers,
      promises,
    };
    fs.writeFileSync(`${folder}/${process.pid}.held`, `${JSON.stringify(held)}\n`);
  });
};

/** For the processes that start from now on. A file in NODE_OPTIONS would make them load their sources instead of the bundle. */
export const openProbe = (folder: string) => {
  execFileSync('cc', ['-shared', '-fPIC', '-xc', '-', '-o', join(folder, 'malloc.node')], {
    input: mallocAddon,
  });
  const source = encodeURIComponent(`(${answerSignals})(${JSON.stringify(folder)})`);
  process.env.NODE_OPTIONS = `${process.env.NODE_OPTIONS ?? ''} --import=data:text/javascript,${source}`;
  return async (pid: number): Promise<Record<string, number>> => {
    const file = join(folder, `${pid}.held`);
    rmSync(file, { force: true });
    process.kill(pid, 'SIGUSR2');
    await until(`process ${pid} says what it holds`, () => textOf(file).endsWith('\n'));
    return JSON.parse(readFileSync(file, 'utf8'));
  };
};
