/**
 * This host's WireGuard key. It derives from the host key and two numbers in the host's record, so no further secret is
 * stored, and the host changes to a new key by the same record as its peers.
 */
import { createPrivateKey, createPublicKey, hkdfSync } from 'node:crypto';
import { secondMs } from '../../../proto/units.ts';
import type { KeyEpoch, WireguardRecord } from '../spec/topology.ts';

const keyBytes = 32;
/** RFC 8410's fixed DER head of an X25519 key. */
const privateKeyHead = Buffer.from('302e020100300506032b656e04220420', 'hex');
/** A clock that goes back by less delays a handshake by no more than this. */
const clockStepMsMax = 10 * secondMs;

export const privateKeyOf = (hostSecret: Uint8Array, { generation, bootedAtMs }: KeyEpoch): string =>
  Buffer.from(
    hkdfSync('sha256', hostSecret, '', `shoal wireguard ${generation} ${bootedAtMs}`, keyBytes),
  ).toString('base64');

const publicKeyOf = (privateKey: string): string => {
  const key = Buffer.concat([privateKeyHead, Buffer.from(privateKey, 'base64')]);
  return createPublicKey(createPrivateKey({ key, format: 'der', type: 'pkcs8' }))
    .export({ format: 'der', type: 'spki' })
    .subarray(-keyBytes)
    .toString('base64');
};

export interface KeyFacts extends KeyEpoch, Pick<WireguardRecord, 'port' | 'isUnable'> {
  readonly hostSecret: Uint8Array;
  readonly isOn: boolean;
  /** Also true while the host does not know yet. */
  readonly hasPlainPath: boolean;
}

/**
 * A peer ignores a handshake that is dated before the last one with the same key. So a reboot and a step of the clock
 * bring a new key, as a rotation does. With the setting off the key stays, for the hosts that have not followed yet.
 */
export const nextRecord = (
  before: WireguardRecord | undefined,
  facts: KeyFacts,
): WireguardRecord | undefined => {
  const { hostSecret, generation, port, isUnable } = facts;
  if (!facts.isOn) return before && { ...before, port, isRequired: false, isUnable: false };
  const { bootedAtMs } =
    before && Math.abs(before.bootedAtMs - facts.bootedAtMs) <= clockStepMsMax ? before : facts;
  const publicKey = publicKeyOf(privateKeyOf(hostSecret, { generation, bootedAtMs }));
  // While the record requires WireGuard, no plain path is opened.
  const hasPlainPath = facts.hasPlainPath && (!before?.isRequired || before.hasPlainPath === true);
  return { generation, bootedAtMs, publicKey, port, isRequired: true, isUnable, hasPlainPath };
};
