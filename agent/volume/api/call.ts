/** What the handlers of the Block Storage API share. */

import type { Static, TSchema } from 'typebox';
import type { BodyOf } from '../../../proto/rest/route.ts';
import type { VolumeRoute, volumeRoutes } from '../../../proto/rest/volume.ts';
import { parseBoolean } from '../../base/boolean.ts';
import type { Answer, Call as FrameCall } from '../../http/frame.ts';
import { compileCheck } from '../../http/validate.ts';
import type { Reader, Transaction } from '../../table/transaction/port.ts';
import type { Context } from '../context.ts';
import { adminOnly, invalidInput } from '../errors.ts';
import { isPossibleId } from '../model/collections.ts';
import type { Labels } from '../resources/actor.ts';

export interface Call<Body = unknown> extends Context, FrameCall<Body> {
  /** The `:id` and `:key` of the path. */
  readonly id: string;
  readonly key: string;
  readonly reader: Reader;
  /** Runs a transaction, adds it to the journal, and waits a moment for the job of `target` if it starts one. */
  change<Result>(action: string, target: string, work: (tx: Transaction) => Promise<Result>): Promise<Result>;
}

export type Serve = <R extends VolumeRoute>(
  route: R,
  handler: (call: Call<BodyOf<R>>) => Promise<Answer<R>>,
) => void;

export const requireAdmin = ({ caller }: Call, action: string): void => {
  if (!caller.isAdmin) throw adminOnly(action);
};

/** Throws BAD_REQUEST if a field is used before the microversion that added it. */
export const requireVersion = ({ version }: Call, since: number, field: string): void => {
  if (version < since) throw invalidInput(`${field} needs microversion 3.${since}.`);
};

/** A boolean as clients write it. Throws BAD_REQUEST. */
export const flagOf = (value: string | boolean | null | undefined, fallback = false): boolean => {
  const flag = value == null ? fallback : parseBoolean(String(value));
  if (flag !== undefined) return flag;
  throw invalidInput(`'${value}' is not a boolean.`);
};

type LabelFields = Labels & {
  readonly display_name?: string | null;
  readonly display_description?: string | null;
};

/** Only the labels that the body has. A null name or description clears it. */
export const labelsOf = (body: LabelFields) => {
  const { name = body.display_name, description = body.display_description, metadata } = body;
  return {
    ...(name !== undefined && { name }),
    ...(description !== undefined && { description }),
    ...(metadata && { metadata }),
  };
};

type Acted = Answer<typeof volumeRoutes.actOnVolume>;
type Act = (call: Call) => Promise<Acted | undefined>;

/** One action, whose handler gets what stands under the action's name as its body. */
export const action = <S extends TSchema>(
  schema: S,
  handler: (call: Call<Static<S>>) => Promise<Acted | undefined>,
): Act => {
  const check = compileCheck(schema, 'the action');
  return (call) => {
    check(call.body);
    return handler(call as Call<Static<S>>);
  };
};

export const dispatch =
  (actions: Readonly<Record<string, Act>>) =>
  async (call: Call<Record<string, unknown>>): Promise<Acted> => {
    const [name = '', ...others] = Object.keys(call.body);
    if (others.length > 0) throw invalidInput('The body must name exactly one action.');
    const act = Object.hasOwn(actions, name) ? actions[name] : undefined;
    if (!act)
      throw invalidInput(
        `There is no such action: ${name}. The actions are: ${Object.keys(actions).join(', ')}.`,
      );
    return (await act({ ...call, body: call.body[name] })) ?? {};
  };

/** For paths whose `:id` is a project. Throws FORBIDDEN for another project, unless the caller is an administrator. */
export const projectInPath = (call: Call): string => {
  if (call.id !== call.caller.projectId) requireAdmin(call, 'do this for another project');
  if (!isPossibleId(call.id)) throw invalidInput(`'${call.id}' is not a project id.`);
  return call.id;
};
