/** What the data plane remembers of its encryption from one plan to the next. The paths are stored with its state. */
import type { CheckResult } from '../../proto/finding.ts';
import { fragmentAdvice, plainPathFindings, unfinishedFindings } from './encryption/findings.ts';
import type { FabricParts, FabricSettings, FabricSight } from './fabric-parts.ts';
import { choosePaths } from './plan/encryption.ts';
import type { Encryption, HostView } from './plan/host-view.ts';
import type { HostPlan } from './plan/plan-host.ts';
import type { FabricState } from './state.ts';

export interface HostEncryption {
  isOn(): boolean;
  /** For the next plan. */
  choose(peers: HostView['peers']): Encryption;
  /** The next plan is empty. */
  reset(): void;
  /** Takes WireGuard's port from the agent before a plan that needs it, and gives it back after one that does not. */
  applying<T>(plan: HostPlan, apply: () => Promise<T>): Promise<T>;
  /** The switch is as the last plan has it. */
  noteApplied(isSaved: boolean): void;
  /** False once neither the kernel nor the stored state can have one. */
  hasPlainPath(): boolean;
  hasSettingChanged(): boolean;
  findings(sight: FabricSight, peers: HostView['peers']): CheckResult[];
}

export const openHostEncryption = (
  state: FabricState,
  { self, isReachable }: FabricParts['members'],
  { encryption, tunnel }: FabricSettings,
): HostEncryption => {
  const isOn = (): boolean => encryption?.isOn() ?? false;
  let wasOn = false;
  let appliedPlain = state.plainPeers;
  let isClosed = false;
  return {
    isOn,
    choose(peers) {
      const record = state.hosts.find(({ hostId }) => hostId === self)?.wireguard;
      const own = record && encryption && { ...record, privateKey: encryption.privateKeyOf(record) };
      wasOn = isOn();
      const paths = choosePaths({
        isOn: wasOn,
        own,
        peers,
        plainBefore: new Set(state.plainPeers),
        encryptedBefore: new Set(state.encryptedPeers),
        down: new Set(peers.keys().filter((hostId) => !isReachable(hostId))),
      });
      state.plainPeers = [...paths.plainPeers];
      state.encryptedPeers = [...peers].flatMap(([hostId, { wireguard }]) =>
        own && wireguard && !paths.plainPeers.has(hostId) ? hostId : [],
      );
      isClosed &&= state.plainPeers.length === 0;
      return { ...paths, own };
    },
    reset() {
      state.plainPeers = [];
      state.encryptedPeers = [];
    },
    async applying({ namespaces }, apply) {
      const hasWireguard = namespaces.some(({ wireguard }) => wireguard);
      if (hasWireguard) await encryption?.setPortTaken?.(true);
      const applied = await apply();
      if (!hasWireguard) await encryption?.setPortTaken?.(false);
      return applied;
    },
    noteApplied(isSaved) {
      appliedPlain = state.plainPeers;
      isClosed ||= isSaved && appliedPlain.length === 0;
    },
    hasPlainPath: () => !isClosed,
    hasSettingChanged: () => isOn() !== wasOn,
    findings({ paths, interfaces }, peers) {
      if (!isOn()) return [];
      const others = [...peers].filter(([hostId]) => !appliedPlain.includes(hostId));
      return [
        ...plainPathFindings(appliedPlain),
        ...unfinishedFindings(new Map(others), isReachable),
        ...fragmentAdvice(paths, tunnel.address, interfaces.tunnelLink?.mtu),
      ];
    },
  };
};
