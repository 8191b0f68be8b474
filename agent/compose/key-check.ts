/**
 * Does this host have the same keys as the others? Until the first rotation nothing else names the secret, and a file from
 * an older release has no checksum. With a wrong key, a host would store data that no other can read.
 *
 * Hosts compare the id of the first data key, which no rotation changes. One that is outvoted does not run, also
 * after one of those voters has failed. Nor does one that stands alone with a key that has changed.
 */
import { Type } from 'typebox';
import { hasCode, ShoalError } from '../../proto/error.ts';
import { type CheckResult, hostFinding } from '../../proto/finding.ts';
import type { HostId } from '../../proto/ids.ts';
import type { ClusterFacts } from '../../proto/message/peer.ts';
import { secondMs } from '../../proto/units.ts';
import { decodeCheckedJson, encodeCheckedJson } from '../base/checked-json.ts';
import type { Files } from '../base/files.ts';
import { nameList } from '../cluster/wording.ts';
import { checker } from '../peer/check.ts';
import { secretId } from '../peer/keys/key-set.ts';
import { portableKeys } from '../peer/keys/portable-keys.ts';
import type { Rpc } from '../peer/port.ts';
import type { Runtime } from '../runtime/ports.ts';
import { type Reconciler, startReconciler } from '../runtime/reconciler.ts';
import { reportUnexpected } from '../runtime/unexpected.ts';

const method = 'keys.id';
const answerMs = 2 * secondMs;
/** For the hosts that were down when this one started. */
const periodMs = 30 * secondMs;
const checkId = checker('key id', Type.String({ maxLength: 64 }));

export interface KeyCheckParts {
  readonly runtime: Runtime;
  readonly rpc: Rpc;
  readonly files: Pick<Files, 'read' | 'write' | 'remove'>;
  readonly cluster: Pick<ClusterFacts, 'secret' | 'keys'>;
  witnesses(): readonly HostId[];
  nameOf(host: HostId): string;
}

export interface KeyCheck {
  /** Throws DAMAGED if this host's key has changed or has been outvoted, unless a host that answers has the same key. */
  check(signal: AbortSignal): Promise<void>;
  /** `mustStop` is called if `check` would throw later. */
  start(mustStop: () => void): void;
  findings(): CheckResult[];
  stop(): Promise<void>;
}

export const openKeyCheck = (parts: KeyCheckParts, directory: string): KeyCheck => {
  const { runtime, rpc, files } = parts;
  const verdict = `${directory}/key-outvoted`;
  const confirmation = `${directory}/key-confirmed`;
  const refuse = (why: string): never => {
    throw new ShoalError('DAMAGED', `Cannot use ${directory}/cluster.json: ${why}`);
  };
  const own = secretId(portableKeys(parts.cluster).dataKeys[0] ?? '');
  let differing: readonly HostId[] = [];
  let comparing: Reconciler | undefined;
  rpc.handle(method, () => own);

  /** Too few hosts may be up for a vote, so this one keeps the id that another last shared. */
  const checkUnchanged = async (isShared: boolean): Promise<void> => {
    const stored = await files.read(confirmation);
    const confirmed = await Promise.try(() => stored && decodeCheckedJson(stored)).catch(
      reportUnexpected(runtime, 'read the confirmed key'),
    );
    if (confirmed === own) return;
    if (isShared)
      await files
        .write(confirmation, encodeCheckedJson(own))
        .catch(reportUnexpected(runtime, 'record the confirmed key', 'DISK_FULL'));
    else if (confirmed)
      refuse(
        `its key has changed. Copy it from another host, or delete ${confirmation} if this key is right`,
      );
  };

  const check = async (signal: AbortSignal): Promise<void> => {
    const ask = (host: HostId): Promise<{ readonly host: HostId; readonly id: string } | undefined> =>
      rpc
        .request(host, method, null, { timeoutMs: answerMs, signal })
        .then((id) => ({ host, id: checkId(id) }))
        .catch(reportUnexpected(runtime, 'compare keys with a host', 'NOT_IMPLEMENTED', 'NOT_ON_ROSTER'));
    const answers = (await Promise.all(parts.witnesses().map(ask))).flatMap((answer) => answer ?? []);
    // A host that another agrees with leaves the matter to the one that stands alone.
    const isShared = answers.some(({ id }) => id === own);
    differing = isShared ? [] : answers.map(({ host }) => host);
    if (differing.length > new Set(answers.map(({ id }) => id)).size) {
      await files.write(verdict, own).catch(reportUnexpected(runtime, 'record that the key is outvoted'));
      refuse(`its key is not that of ${nameList(differing.map(parts.nameOf))}. Copy it from another host`);
    }
    await checkUnchanged(isShared);
    const outvoted = await files.read(verdict);
    if (!outvoted) return;
    if (!isShared && Buffer.from(outvoted).toString() === own)
      refuse(`two hosts had another key. Copy it from one, or delete ${verdict} if this key is right`);
    await files.remove(verdict).catch(() => {});
  };

  return {
    check,
    start(mustStop) {
      const reconcile = (signal: AbortSignal): Promise<void> =>
        check(signal).catch((error: unknown) =>
          hasCode(error, 'DAMAGED') ? mustStop() : Promise.reject(error),
        );
      const settings = { name: 'key check', periodMs, firstAfterMs: periodMs };
      comparing = startReconciler({ runtime, reconcile }, settings);
    },
    findings: () =>
      differing.length === 0
        ? []
        : [hostFinding('KEYS_DIFFER', `Its key is not that of ${nameList(differing.map(parts.nameOf))}`)],
    stop: async () => comparing?.stop(),
  };
};
