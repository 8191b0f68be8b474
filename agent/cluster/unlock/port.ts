/** What unlocking needs of its machine. `system/` is the real one. The design is in docs/design/unlock.md. */

/** An open LUKS volume. */
export interface Volume {
  /** As in /etc/crypttab. */
  readonly name: string;
  readonly uuid: string;
  /** The device that has its header. */
  readonly device: string;
}

export interface Survey {
  /** Those under the directories, and all that the boot waits for. */
  readonly volumes: readonly Volume[];
  /** The directories and swap devices that are not encrypted. */
  readonly plain: readonly string[];
  /** Why the boot would need an operator, whatever the peers do. */
  readonly obstacles: readonly string[];
}

/** One key of one Tang server. */
export interface TangKey {
  readonly url: string;
  readonly key: { readonly x: string; readonly y: string };
}

export interface Luks {
  /** The key slots that `add` has made, and how many more the header has room for. */
  slots(volume: Volume): Promise<{ readonly own: readonly number[]; readonly freeCount: number }>;
  /** Throws if it cannot tell. */
  opens(volume: Volume, secret: string, slot?: number): Promise<boolean>;
  /** `known` opens another slot. Resolves with the new one. */
  add(volume: Volume, known: string, secret: string): Promise<number>;
  remove(volume: Volume, slot: number): Promise<void>;
}

export interface Clevis {
  /** A private JWK. */
  newKey(algorithm: 'ECMR' | 'ES512'): Promise<TangKey['key']>;
  /** Whether that server answers, and has that key. */
  isServed(key: TangKey): Promise<boolean>;
  /** Asks no server. */
  seal(secret: string, keys: readonly TangKey[], threshold: number): Promise<string>;
  /** As the boot does it. Undefined if too few servers answer. */
  unseal(sealed: string): Promise<string | undefined>;
}

export interface UnlockSystem {
  /** Can be read while all volumes are locked. Undefined unless this agent is the installed service, which owns the machine. */
  readonly bootFolder: string | undefined;
  readonly luks: Luks;
  readonly clevis: Clevis;
  survey(directories: readonly string[]): Promise<Survey>;
  /** Throws CONFLICT if a program is missing, or `bootFolder` cannot be used. */
  requireUsable(): Promise<void>;
  /** Installs what unlocks at boot, unless it is up to date. A failed rebuild of the initramfs is repeated only if `isAsked`. */
  prepareBoot(isAsked: boolean): Promise<void>;
  /**
   * Installs the network of the initramfs, which reaches the `peers` and serves the `others`, all by their addresses. Resolves with
   * those that it would not reach, and why. The installed one stays after an error, and if no peer would be reached.
   */
  prepareNetwork(
    address: string,
    peers: readonly string[],
    others: readonly string[],
  ): Promise<ReadonlyMap<string, string>>;
  /** Serves the keys in `tang/` of `bootFolder`, now and at each boot. Resolves with the URL. */
  startTang(address: string): Promise<string>;
  stopTang(): Promise<void>;
}
