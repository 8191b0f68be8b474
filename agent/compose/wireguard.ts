/** Connects the setting `encryptOverlay`, the host's keys and its clock to what it publishes about WireGuard. */
import { isDeepStrictEqual } from 'node:util';
import { hostFinding } from '../../proto/finding.ts';
import { nextRecord, privateKeyOf } from '../fabric/encryption/own-key.ts';
import { openSparePort, type SparePort } from '../fabric/encryption/spare-port.ts';
import type { EncryptionSettings } from '../fabric/fabric-parts.ts';
import { anyAddressLike } from '../fabric/spec/addresses.ts';
import type { WireguardRecord } from '../fabric/spec/topology.ts';
import type { Core } from './core.ts';
import { portsOf } from './host-config.ts';

export interface HostWireguard extends EncryptionSettings {
  readonly spare: SparePort;
  /** What to publish in place of the stored record. */
  renew(before: WireguardRecord | undefined): WireguardRecord | undefined;
  /** Must the host publish again? Until the machine has shown that it has WireGuard, this also tries that. */
  isOutdated(): Promise<boolean>;
}

/** UDP, with the number of the peer protocol's TCP port. */
export const wireguardPortOf = ({ config }: Core): number => portsOf(config).peer;

export const openHostWireguard = (
  core: Core,
  address: string,
  hasPlainPath: () => boolean,
): HostWireguard => {
  const { runtime, machine, settings, keyring } = core;
  const hostSecret = core.peer.key.keyPair.secretKey;
  const isOn = (): boolean => settings.current().encryptOverlay ?? false;
  const spare = openSparePort(machine.network.openDatagrams, {
    address: anyAddressLike(address),
    port: wireguardPortOf(core),
  });
  let trial: { readonly refusal: string | undefined } | undefined;
  let latest: WireguardRecord | undefined;

  const next = (before: WireguardRecord | undefined): WireguardRecord | undefined =>
    nextRecord(before, {
      hostSecret,
      isOn: isOn(),
      hasPlainPath: hasPlainPath(),
      isUnable: trial?.refusal !== undefined,
      port: wireguardPortOf(core),
      generation: keyring.held().current.generation,
      bootedAtMs: Math.round(runtime.clock.own.wallMs() - machine.gauges.uptimeMs()),
    });

  core.addHealthCheck(() =>
    isOn() && trial?.refusal
      ? [hostFinding('WIREGUARD_FAILED', `It cannot encrypt its guests' traffic: ${trial.refusal}`)]
      : [],
  );
  return {
    isOn,
    spare,
    setPortTaken: spare.setTaken,
    privateKeyOf: (epoch) => privateKeyOf(hostSecret, epoch),
    renew(before) {
      latest = next(before);
      return latest;
    },
    async isOutdated() {
      if (!trial || trial.refusal) trial = { refusal: await machine.network.wireguardRefusal() };
      return !isDeepStrictEqual(next(latest), latest);
    },
  };
};
