/**
 * A hypervisor driver runs machines for this host. A machine has a stored definition, with lists of disks and NICs,
 * and a power state. It outlives the agent. Conformance suite: `test/conform/hypervisor.ts`.
 *
 *             define            setPower            guest powers off
 *   (nothing) ───────> stopped <────────> running ──────────────────> off
 *       ^                                    ^
 *       └── destroy, from any state          └── setPower ──> paused
 */
import type { Duplex } from 'node:stream';
import type { Fabric } from '../../network/fabric/port.ts';
import type { Runtime } from '../../runtime/ports.ts';

/** `off`: the guest powered itself off. `stopped`: there is no process, for whatever reason. */
export type Power = 'running' | 'paused' | 'off' | 'stopped';

export type DiskSource =
  /** A writable layer over a verified image file, which is never written. At least the image's virtual size. */
  | {
      readonly kind: 'image';
      readonly baseFile: string;
      readonly baseFormat: 'qcow2' | 'raw';
      readonly sizeBytes: number;
    }
  | { readonly kind: 'blank'; readonly sizeBytes: number };

export interface Disk {
  /** Letters, digits and hyphens. The guest sees the first 20 characters as the serial number. */
  readonly id: string;
  readonly source: DiskSource;
}

/** User-mode networking: NAT inside the hypervisor, whose own DHCP server hands out `address`. IPv4 only. */
export interface UserLink {
  readonly kind: 'user';
  readonly address: string;
  readonly cidr: string;
  readonly gateway: string | null;
  readonly hostName: string;
}

/** The driver plugs a `fabric` link into the data plane before each start or attach, and unplugs it afterwards. */
export type NicLink = { readonly kind: 'fabric'; readonly networkId: string } | UserLink;

export interface Nic {
  /** The id of its network port. */
  readonly id: string;
  readonly macAddress: string;
  readonly mtu: number;
  /** All NICs of a machine have the same kind of link. */
  readonly link: NicLink;
}

export interface MachineDefinition {
  /** The server's id, a UUID. The guest sees it as its SMBIOS UUID. */
  readonly id: string;
  readonly vcpus: number;
  readonly memoryMiB: number;
  /** The machine boots from the first. Device ids are unique across disks and NICs. */
  readonly disks: readonly Disk[];
  readonly nics: readonly Nic[];
  readonly hasConfigDrive: boolean;
}

export interface MachineSpec extends Omit<MachineDefinition, 'hasConfigDrive'> {
  /** An ISO 9660 image. */
  readonly configDrive: Uint8Array | null;
}

export type Device = Disk | Nic;
export type ConsoleKind = 'serial' | 'vnc';

/** What a driver can do on this host. Callers check it before they change anything. */
export interface Capabilities {
  readonly diskSources: readonly DiskSource['kind'][];
  readonly nicLinks: readonly NicLink['kind'][];
  /** The kinds that can be attached to a running machine. */
  readonly hotPlug: readonly (DiskSource['kind'] | NicLink['kind'])[];
  /** Disks and NICs of one machine, together. */
  readonly devicesMax: number;
  readonly consoles: readonly ConsoleKind[];
  readonly canPause: boolean;
}

export interface PowerOptions {
  /** Time for the guest to shut down before the power is cut. Default 0. */
  readonly graceMs?: number;
  /** Ends the wait for the guest and leaves it as it is. */
  readonly signal?: AbortSignal;
}

interface MachineLifecycle {
  /** The ids of all machines here, including partly created ones. */
  list(): Promise<readonly string[]>;
  /** Durable when it resolves. A machine that is already defined stays as it is. */
  define(spec: MachineSpec, signal: AbortSignal): Promise<MachineDefinition>;
  definition(id: string): Promise<MachineDefinition | undefined>;
  /** Undefined if the machine is not defined here. */
  power(id: string): Promise<Power | undefined>;
  /** Idempotent. Throws NOT_FOUND, or CONFLICT when asked to pause a machine that is not running. */
  setPower(id: string, power: Exclude<Power, 'off'>, options?: PowerOptions): Promise<void>;
  /** Stops the machine and removes everything it has. Idempotent. */
  destroy(id: string): Promise<void>;
}

/** Both calls are idempotent and update the definition last, so after a crash the caller sees what to repeat. */
interface MachineDevices {
  /** Hot-plugs the device if the machine runs. Throws NOT_FOUND, or CONFLICT if the machine cannot take it. */
  attach(id: string, device: Device): Promise<void>;
  /**
   * Deletes a disk's local data. A running guest must release the device: throws TIMEOUT if it does not, and
   * CONFLICT for the boot disk.
   */
  detach(id: string, deviceId: string, signal?: AbortSignal): Promise<void>;
}

interface MachineAccess {
  /** The last `bytesMax` bytes of serial output, across restarts. */
  readConsole(id: string, bytesMax: number): Promise<Uint8Array>;
  /** Raw serial bytes or the RFB protocol. A new serial session ends the previous one. CONFLICT if stopped. */
  openConsole(id: string, kind: ConsoleKind): Promise<Duplex>;
  /** The port on this host's 127.0.0.1 that leads to port 22 of a user-mode NIC. It changes with each start. */
  sshPort(id: string): Promise<number | undefined>;
}

export interface Hypervisor extends MachineLifecycle, MachineDevices, MachineAccess {
  /** As vitals show it: `qemu-kvm`, `qemu-tcg`. */
  readonly name: string;
  readonly capabilities: Capabilities;
  /** Called when a machine's power may have changed by itself. Returns its own cancellation. */
  onChange(listener: (id: string) => void): () => void;
  /** Machines keep running. */
  close(): Promise<void>;
}

/** Why a driver cannot run here. Shown to users and operators. */
export interface Refusal {
  readonly refusal: string;
}

export interface DriverParts {
  readonly runtime: Runtime;
  /** Undefined on a host without root. */
  readonly fabric?: Pick<Fabric, 'namespace' | 'plug' | 'unplug'> | undefined;
}

export interface DriverSettings {
  /** Each machine gets a folder in it. */
  readonly directory: string;
  /** `auto`, the default, falls back to emulation (TCG) where KVM does not work. `kvm` forbids that. */
  readonly accel?: 'auto' | 'kvm' | 'tcg' | undefined;
}

/** Probes the host and opens the driver if it can run here. */
export type Driver = (parts: DriverParts, settings: DriverSettings) => Promise<Hypervisor | Refusal>;
