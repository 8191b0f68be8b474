import test from 'ava';
import { turn } from '../../agent/base/turn.ts';

test.serial('turn: stages run in their order, however they were asked for', async (t) => {
  const done: string[] = [];
  for (const stage of ['frames', 'requests', 'questions', 'requests'] as const)
    turn[stage](() => done.push(stage));
  await new Promise<void>(turn.frames);
  t.deepEqual(done, ['requests', 'requests', 'questions', 'frames']);
});

test.serial('turn: what a request asks after some awaits leaves before the next turn', async (t) => {
  await new Promise<void>(turn.requests);
  const nextTurn = new Promise((resolve) => setImmediate(resolve, 'next turn'));
  const leave = async (): Promise<string> => {
    for (let step = 0; step < 100; step++) await undefined;
    await new Promise<void>(turn.questions);
    await new Promise<void>(turn.frames);
    return 'left';
  };
  t.is(await Promise.race([nextTurn, leave()]), 'left');
});

test.serial('turn: work for a stage that has begun or is over is done in the next turn', async (t) => {
  for (const stage of [turn.requests, turn.questions]) {
    const done: string[] = [];
    await new Promise<void>((resolve) =>
      turn.questions(() => {
        setImmediate(() => done.push('next turn'));
        stage(resolve);
      }),
    );
    t.deepEqual(done, ['next turn']);
  }
});
