/** The settings of the three remote drivers. Every agent loads this file, so it imports no driver code. */
import { type Static, Type } from 'typebox';
import { timeoutSecondsDefault } from './limits.ts';

const File = (description: string) => Type.String({ pattern: '^/', description });

const common = (defaultPort: number, network: string) => ({
  address: Type.String({
    pattern: '^([A-Za-z0-9][\\w.-]*|[0-9A-Fa-f]*:[0-9A-Fa-f]*:[0-9A-Fa-f:.]*)$',
    description: 'Name or IP address of the host.',
  }),
  port: Type.Optional(
    Type.Integer({ minimum: 1, maximum: 65_535, default: defaultPort, description: 'Its TCP port.' }),
  ),
  username: Type.String({ minLength: 1, maxLength: 256, description: 'The account that shoal logs in as.' }),
  networks: Type.Optional(
    Type.Record(Type.String(), Type.String({ minLength: 1 }), {
      description: `For each \`provider:physical_network\`, the name of an existing ${network}.`,
    }),
  ),
  timeoutSeconds: Type.Optional(
    Type.Integer({
      minimum: 1,
      maximum: 3600,
      default: timeoutSecondsDefault,
      description: 'Time for the host to answer one request.',
    }),
  ),
});

const https = {
  passwordFile: File("A file that holds the account's password. It is read at each login."),
  caFile: Type.Optional(
    File("The CA of the host's certificate, as PEM. Without it and `fingerprint`, the public CAs."),
  ),
  fingerprint: Type.Optional(
    Type.String({
      pattern: '^[0-9A-Fa-f]{2}(:?[0-9A-Fa-f]{2}){31}$',
      description: 'SHA-256 fingerprint of the only certificate to accept.',
    }),
  ),
};

export const EsxSettings = Type.Object(
  {
    ...common(443, 'port group'),
    ...https,
    datastore: Type.String({ pattern: '^[^\\[\\]]+$', description: 'A VMFS or NFS datastore for the VMs.' }),
  },
  { description: 'An ESXi host to run servers on: see [ESX](../operate/hypervisors/esx.md).' },
);
export type EsxSettings = Static<typeof EsxSettings>;

export const XenServerSettings = Type.Object(
  {
    ...common(443, 'network'),
    ...https,
    storageRepository: Type.String({ minLength: 1, description: 'Name or UUID of the SR for the disks.' }),
  },
  {
    description:
      'A XenServer or XCP-ng host to run servers on: see [XenServer](../operate/hypervisors/xenserver.md).',
  },
);
export type XenServerSettings = Static<typeof XenServerSettings>;

export const HyperVSettings = Type.Object(
  {
    ...common(22, 'virtual switch'),
    keyFile: File("The account's private SSH key, without a passphrase."),
    hostKey: Type.String({
      pattern: '^[\\w@.-]+ [A-Za-z0-9+/]+=*( .*)?$',
      description: "The host's public SSH key, as in its `ssh_host_ed25519_key.pub`.",
    }),
    folder: Type.String({
      pattern: '^[A-Za-z]:(\\\\\\w([\\w .-]*\\w)?)+$',
      description: 'An existing folder on the host for the VMs, such as `D:\\shoal`.',
    }),
  },
  { description: 'A Hyper-V host to run servers on: see [Hyper-V](../operate/hypervisors/hyperv.md).' },
);
export type HyperVSettings = Static<typeof HyperVSettings>;

export type CommonSettings = Pick<EsxSettings, keyof ReturnType<typeof common>>;
export type HttpsSettings = CommonSettings & Pick<EsxSettings, keyof typeof https>;
