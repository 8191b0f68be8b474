/** What makes a data directory a host of a cluster: done by short commands while no agent runs. */

import { ShoalError } from '../../proto/error.ts';
import type { ClusterFacts } from '../../proto/message/peer.ts';
import { checkFirstAddress } from '../cluster/api-address/check.ts';
import { findLan } from '../cluster/api-address/lan.ts';
import { sharedPorts } from '../cluster/api-address/limits.ts';
import { writeFirstSettings } from '../cluster/settings/replica.ts';
import { findKey } from '../cluster/settings/setting-key.ts';
import { validate } from '../cluster/settings/validate.ts';
import { caFileOf, issueCertificate, subjectOf, writeCertificate } from '../http/tls/cluster-certificate.ts';
import { createCluster, readClusterFile } from '../peer/cluster-file.ts';
import { openHostKey } from '../peer/host-key.ts';
import { heldKeysOf } from '../peer/keys/key-set.ts';
import { acceptedSecrets } from '../peer/keys/keyring.ts';
import type { Runtime } from '../runtime/ports.ts';
import { acmeNames, certificateNames } from './certificate-names.ts';
import { type CloudAddress, writeCredentials } from './credentials.ts';
import {
  type HostConfig,
  type HostOptions,
  hasConfig,
  planConfig,
  portsOf,
  writeConfig,
} from './host-config.ts';
import type { Machine } from './machine.ts';
import { requireStorageAddress } from './own-address.ts';
import { refuseUnfinishedRestore } from './unfinished-restore.ts';

export interface ClusterHost {
  readonly hostId: string;
  readonly name: string;
  /** Plain HTTP. */
  readonly apiUrl: string;
  readonly httpsUrl: string;
}

type Listening = Pick<HostConfig, 'address' | 'port' | 'allowHttp'>;

const urlOf = (config: Listening, listener: 'api' | 's3', isSecure = config.allowHttp === false): string => {
  const host = config.address.includes(':') ? `[${config.address}]` : config.address;
  return `${isSecure ? 'https' : 'http'}://${host}:${portsOf(config)[listener]}`;
};
/** Plain HTTP until that is turned off, for programs that use these addresses and know nothing of the CA. */
export const apiUrlOf = (config: Listening): string => urlOf(config, 'api');
export const s3UrlOf = (config: Listening): string => urlOf(config, 's3');
const httpsUrlOf = (config: Listening): string => urlOf(config, 'api', true);

/** What a clouds.yaml says of this host. */
export const cloudOf = (directory: string, config: HostConfig): CloudAddress => ({
  apiUrl: httpsUrlOf(config),
  region: config.region,
  caFile: caFileOf(directory),
});

/** The same for clients, which use the cluster's public URL or its one address if it has one. */
export const clientCloudOf = (directory: string, config: HostConfig): CloudAddress => {
  const own = cloudOf(directory, config);
  const { apiAddress, publicUrl } = config;
  if (publicUrl) {
    const { origin, hostname } = new URL(publicUrl);
    return { ...own, apiUrl: origin, ...(acmeNames(config).includes(hostname) && { caFile: undefined }) };
  }
  return apiAddress
    ? { ...own, apiUrl: `https://${apiAddress}:${sharedPorts.api}`, otherUrls: [own.apiUrl] }
    : own;
};

/** The cluster-wide settings that `init` was given. Throws BAD_REQUEST, and CONFLICT for an address in use. */
export const firstSettings = async (
  name: string,
  { apiAddress }: HostOptions,
): Promise<{ apiAddress?: string }> => {
  if (apiAddress === undefined) return {};
  const { error } = validate(findKey('apiAddress').schema, apiAddress);
  if (error) throw new ShoalError('BAD_REQUEST', `Cannot use --api-address: it ${error.message}`);
  await checkFirstAddress(findLan, name, apiAddress);
  return { apiAddress };
};

/** Without a machine, `init` and `join` use the real one and load only what they need of it. */
export interface SetUpWorld {
  readonly runtime: Runtime;
  readonly machine?: Machine;
}

/** For `init` and `join`, so that `ca.pem` exists before the agent first starts. */
export const createCertificate = async (
  { runtime: { clock }, machine }: SetUpWorld,
  directory: string,
  cluster: ClusterFacts,
  config: HostConfig,
): Promise<void> => {
  const subject = subjectOf(acceptedSecrets(heldKeysOf(cluster), clock.wallMs()), certificateNames(config));
  const issued = await issueCertificate(subject, clock.wallMs(), machine?.programs.issueCertificate);
  await writeCertificate(directory, issued, machine?.files);
};

export const describeHost = (config: HostConfig): ClusterHost => ({
  hostId: config.hostId,
  name: config.name,
  apiUrl: apiUrlOf(config),
  httpsUrl: httpsUrlOf(config),
});

/** Throws CONFLICT when the directory belongs to a cluster, BAD_REQUEST on options that make no sense. */
export const initHost = async (
  world: SetUpWorld,
  options: HostOptions,
  clusterName: string,
): Promise<{ readonly host: ClusterHost; readonly credentials: string; readonly clusterName: string }> => {
  const files = world.machine?.files;
  const planned = planConfig(options);
  await requireStorageAddress(planned);
  const shared = await firstSettings(planned.name, options);
  refuseUnfinishedRestore(options.data, files);
  // An init that was killed half-way has its cluster but no config yet: it is finished, not refused.
  const begun = hasConfig(options.data, files) ? undefined : await readClusterFile(options.data, files);
  const { hostId, cluster } = begun
    ? { hostId: (await openHostKey(options.data, files)).hostId, cluster: begun }
    : await createCluster(
        { ...world, files },
        { directory: options.data, name: clusterName, hostName: planned.name },
      );
  const config = { ...planned, hostId };
  await createCertificate(world, options.data, cluster, { ...config, ...shared });
  const credentials = await writeCredentials(
    options.data,
    clientCloudOf(options.data, { ...config, ...shared }),
    undefined,
    files,
  );
  if (shared.apiAddress) await writeFirstSettings(options.data, shared, files);
  await writeConfig(options.data, config, files);
  return { host: describeHost(config), credentials, clusterName: cluster.name };
};
