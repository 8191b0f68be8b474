/** A flavor's record. A server and its job hold copies. */
export interface Flavor {
  readonly id: string;
  readonly name: string;
  readonly vcpus: number;
  readonly memoryMiB: number;
  readonly diskGiB: number;
  readonly ephemeralGiB: number;
  readonly swapMiB: number;
  readonly isPublic: boolean;
  readonly description: string | null;
  readonly extraSpecs: Readonly<Record<string, string>>;
  /** Shown and never used, as with Nova's libvirt driver. Absent: 1. */
  readonly rxtxFactor?: number;
  /** Only a custom size has it: see `proto/custom-size.ts`. */
  readonly basedOn?: string;
  /** The projects that may use a private flavor. A server's copy does not have it. */
  readonly projectIds?: readonly string[];
}
