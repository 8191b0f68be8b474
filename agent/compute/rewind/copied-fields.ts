/**
 * What a clone takes from its original, field by field. It also holds for the copy of a point and for a restored server, but the ports of
 * that come from `network/restore/`. `test/compute/rewind/copied-fields.test.ts` fails for a field that is not decided.
 */
import { isDeepStrictEqual } from 'node:util';
import { accessNote } from '../../../proto/copy-result.ts';
import type { PortDetails } from '../../network/port.ts';
import type { Server, ServerBoot } from '../record/server.ts';

/**
 * kept      as in the original
 * adapted   made from the original's by `copy-server.ts`
 * guest     kept unless the copy is a new instance, as a clone is
 * own       the copy's own, whatever the original has
 * function  the copy's own, with this note if that makes a difference
 */
type Fate<Note> = 'kept' | 'adapted' | 'guest' | 'own' | Note;
type Sentence = string | false | null | undefined;

export const serverFields = {
  image: 'kept',
  chosenProperties: 'kept',
  key: 'kept',
  metadata: 'kept',
  description: 'kept',
  tags: 'kept',
  diskConfig: 'kept',
  // The guest may mount its disks by name.
  ownDevices: 'kept',

  flavor: 'adapted',
  hardware: 'adapted',
  disks: 'adapted',
  hostName: 'adapted',
  launchIndex: 'adapted',
  macAddress: 'adapted',
  nicSlots: 'adapted',
  nicTags: 'adapted',
  rebuiltAtMs: 'adapted',
  hasConfigDrive: 'adapted',
  hasUserData: 'adapted',
  wanted: 'adapted',

  guestUuid: 'guest',
  smbiosUuid: 'guest',
  guestPassword: 'guest',

  groupId: ({ groupId }) => groupId && 'It is no longer in its server group.',
  availabilityZone: ({ availabilityZone: zone }) => zone && `It is no longer bound to the zone ${zone}.`,
  lock: ({ lock }) => lock && 'It is no longer locked.',
  accessIPv4: ({ accessIPv4 }) => accessIPv4 && `It does not have the access address ${accessIPv4}.`,
  accessIPv6: ({ accessIPv6 }) => accessIPv6 && `It does not have the access address ${accessIPv6}.`,
  mode: ({ mode }) => mode && `It is not ${mode}.`,

  id: 'own',
  projectId: 'own',
  userId: 'own',
  name: 'own',
  reservationId: 'own',
  createdAtMs: 'own',
  updatedAtMs: 'own',
  launchedAtMs: 'own',
  rewoundAtMs: 'own',
  isHalfRewound: 'own',
  rescueHardware: 'own',
  cpuLevel: 'own',
  bootPortIds: 'own',
  isBaseRetained: 'own',
  needsAdmission: 'own',
  builder: 'own',
  alternates: 'own',
  failedStarts: 'own',
  host: 'own',
  epoch: 'own',
  driver: 'own',
  attachingPortIds: 'own',
  detachingPortIds: 'own',
  move: 'own',
  rebalanced: 'own',
  reservedEpoch: 'own',
  leaseTerm: 'own',
  vmState: 'own',
  taskState: 'own',
  job: 'own',
  shelvedImageId: 'own',
  tasksEnded: 'own',
  openRequests: 'own',
  failures: 'own',
  fault: 'own',
} as const satisfies Record<keyof Server, Fate<(original: Server) => Sentence>>;

/** A restore point has only `image`. So its copies draw a new admin password, and get no files. */
export const bootFields = {
  image: 'kept',
  files: 'kept',
  replaced: 'kept',
  adminPassword: 'adapted',
  // See `new-instance.ts`.
  userData: 'guest',
  rescuePassword: 'own',
} as const satisfies Record<keyof ServerBoot, Fate<never>>;

type PortNote = (original: Partial<PortDetails>, copy: PortDetails) => Sentence;

export const portFields = {
  networkId: 'kept',
  network: 'kept',
  securityGroupIds: 'kept',
  securityGroups: 'kept',
  // Where it is free.
  macAddress: 'adapted',

  // Where the original has it, the copy has it too.
  portSecurity: (original, { portSecurity, network }) =>
    portSecurity &&
    !original.portSecurity &&
    accessNote(
      `Its port on network ${network.name || network.id} has port security and the default security group. The original's has no port security.`,
    ),
  addressPairs: ({ addressPairs = [] }) =>
    addressPairs.length > 0 &&
    accessNote(
      `Its port lacks the allowed address pairs ${addressPairs.map(({ address }) => address).join(', ')}.`,
    ),
  adminStateUp: ({ adminStateUp }) =>
    adminStateUp === false && accessNote("Its port is enabled, although the original's is disabled."),
  floatingIps: ({ floatingIps = [] }) =>
    floatingIps.length > 0 &&
    accessNote(
      `The floating IP ${floatingIps.map(({ address }) => address).join(', ')} stays with the original.`,
    ),
  dhcpOptions: ({ dhcpOptions = [] }) =>
    dhcpOptions.length > 0 && "Its port lacks the original's DHCP options.",
  subnets: ({ subnets }, copy) =>
    subnets &&
    !isDeepStrictEqual(new Set(subnets.map(({ id }) => id)), new Set(copy.subnets.map(({ id }) => id))) &&
    "Its addresses are in other subnets than the original's.",

  id: 'own',
  projectId: 'own',
  name: 'own',
  description: 'own',
  tags: 'own',
  revision: 'own',
  createdAtMs: 'own',
  updatedAtMs: 'own',
  fixedIps: 'own',
  dnsName: 'own',
  status: 'own',
  hostId: 'own',
  targetHostId: 'own',
  unknownHost: 'own',
  isPlugged: 'own',
  isOutside: 'own',
  profile: 'own',
  deviceId: 'own',
  deviceOwner: 'own',
  deleteOnRelease: 'own',
  balancerId: 'own',
  balancerRole: 'own',
} as const satisfies Record<keyof PortDetails, Fate<PortNote>>;

type KeptIn<Fates> = { [Field in keyof Fates]: Fates[Field] extends 'kept' ? Field : never }[keyof Fates];

export const keptFields = <Row extends object, Fates extends Record<keyof Row, unknown>>(
  fates: Fates,
  original: Row,
): Pick<Row, KeptIn<Fates> & keyof Row> =>
  Object.fromEntries(
    Object.entries(original).filter(([field]) => fates[field as keyof Row] === 'kept'),
  ) as Pick<Row, KeptIn<Fates> & keyof Row>;

export const serverNotes = (original: Server): string[] =>
  Object.values(serverFields).flatMap((fate) => (typeof fate === 'function' && fate(original)) || []);

/** Both are in the order of the NICs. */
export const portNotes = (
  originals: readonly Partial<PortDetails>[],
  copies: readonly PortDetails[],
): string[] =>
  copies.flatMap((copy, place) =>
    Object.values<Fate<PortNote>>(portFields).flatMap(
      (fate) => (typeof fate === 'function' && fate(originals[place] ?? copy, copy)) || [],
    ),
  );
