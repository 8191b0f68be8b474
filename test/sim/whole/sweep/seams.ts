/** All that can break below an agent: each member of its `Machine`, and each program that it starts. */
import { ShoalError } from '../../../../proto/error.ts';
import { systemError } from '../ailments.ts';
import type { Box } from '../box.ts';
import type { Cloud } from '../cloud.ts';

export type Mode = 'fails' | 'hangs';

/**
 * What these open is the agent's own code, which catches the errors of the files below it and retires their directory.
 * So that is how they break once they are open.
 */
const openedFaults = {
  'store.openChunkFiles': (box: Box) => box.chunkDirectories[0].retire('EIO while writing'),
};

const isPlain = (value) => value?.constructor === Object;

/** As `store.openRows`, with the object that has it. An object that is there twice, such as `files`, is listed once. */
const membersOf = (part, prefix = '', seen = new Set()) =>
  Object.entries(part).flatMap(([key, value]) => {
    if (typeof value === 'function') return [{ name: prefix + key, part, key }];
    return isPlain(value) && !seen.has(value) ? membersOf(value, `${prefix}${key}.`, seen.add(value)) : [];
  });

/** Notes each seam that these agents have or use, and those that one of them has used. Call it before they start. */
export const collectSeams = (cloud: Cloud, hostName: string) => {
  const [names, used] = [new Set<string>(), new Set<string>()];
  cloud.onMachine.push((machine, box) => {
    for (const { name, part, key } of membersOf(machine)) {
      names.add(name);
      if (box.name !== hostName) continue;
      const apply = (call, self, given) => used.add(name) && call.apply(self, given);
      part[key] = new Proxy(part[key], { apply });
    }
  });
  cloud.onProgram.push((program, box) => {
    names.add(`program ${program}`);
    if (box.name === hostName) used.add(`program ${program}`);
  });
  return { names, used };
};

/**
 * Prepares one seam of the host with this name. Call it before the agents start. What a member has opened breaks with
 * it: every method that is asynchronous. A synchronous member cannot hang without the whole agent, so it always fails.
 */
export const openSeam = (cloud: Cloud, hostName: string, name: string, mode: Mode) => {
  const waiting = [];
  const seam = {
    isBroken: false,
    /** Whether a call that could hang has met the fault. */
    wasAwaited: false,
    /** Whether any call has. A run in which none has proves nothing. */
    wasMet: false,
    break() {
      seam.isBroken = true;
      openedFaults[name]?.(cloud.boxes.find((box) => box.name === hostName));
    },
    repair() {
      seam.isBroken = false;
      for (const end of waiting.splice(0)) end();
    },
  };
  const failure = () => {
    seam.wasMet = true;
    const cause = systemError('EIO', `${name} is broken`);
    return name.startsWith('peers.') ? new ShoalError('UNREACHABLE', cause.message, { cause }) : cause;
  };
  const strike = (box: Box) =>
    new Promise((_resolve, reject) => {
      seam.wasAwaited = seam.wasMet = true;
      const { program } = box.node;
      // An agent that has ended hears nothing more.
      const end = () => box.node.program === program && reject(failure());
      if (mode === 'hangs') waiting.push(end);
      else cloud.sleep(1).then(end);
    });

  const broken = new WeakSet();
  const breakable = (box: Box, call, isMember: boolean) => {
    let isAsync = call.constructor.name === 'AsyncFunction';
    const withMethods = (result) => {
      if (!isMember || !isPlain(result) || openedFaults[name]) return result;
      for (const { part, key } of membersOf(result))
        if (!broken.has(part[key])) {
          part[key] = breakable(box, part[key], false);
          broken.add(part[key]);
        }
      return result;
    };
    return function (...given) {
      if (seam.isBroken && isAsync) return strike(box);
      if (seam.isBroken && isMember) throw failure();
      const result = call.apply(this, given);
      isAsync ||= result instanceof Promise;
      return isMember && result instanceof Promise ? result.then(withMethods) : withMethods(result);
    };
  };

  cloud.onMachine.push((machine, box) => {
    const member = box.name === hostName && membersOf(machine).find((each) => each.name === name);
    if (member) member.part[member.key] = breakable(box, member.part[member.key], true);
  });
  cloud.onProgram.push(
    (program, box) => seam.isBroken && box.name === hostName && name === `program ${program}` && strike(box),
  );
  return seam;
};
