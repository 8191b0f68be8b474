/** Calls from a test to a program that it has started with an IPC channel. Arguments and results travel as JSON. */
import type { ChildProcess } from 'node:child_process';

/** In the child, once it is ready. When the parent disconnects or dies, the child runs `stop` and exits. */
export const serveCalls = (calls, stop = async () => {}): void => {
  process.on('message', ({ id, name, args }) =>
    Promise.try(calls[name], ...args).then(
      (value) => process.send({ id, value }),
      ({ code, message }) => process.send({ id, error: { code, message } }),
    ),
  );
  process.once('disconnect', () => stop().finally(() => process.exit()));
  process.send({ id: 0 });
};

/** In the parent. Resolves with the function that makes a call, when the child is ready. Calls fail if it ends. */
export const connectCalls = async (child: ChildProcess) => {
  const waiting = new Map();
  const answer = (id) => waiting.set(id, Promise.withResolvers()).get(id).promise;
  const fail = (id, error) => waiting.get(id)?.reject(Object.assign(new Error(error.message), error));
  child.on('message', ({ id, value, error }) => {
    if (error) fail(id, error);
    else waiting.get(id).resolve(value);
    waiting.delete(id);
  });
  child.once('exit', () => {
    for (const id of waiting.keys()) fail(id, { message: 'the agent has ended' });
  });
  await answer(0);
  let count = 0;
  return (name: string, ...args: unknown[]) => {
    const id = ++count;
    child.send({ id, name, args }, (error) => error && fail(id, error));
    return answer(id);
  };
};
