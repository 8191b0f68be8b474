/** The `hypervisors` section of a host's settings. */

import { type Static, Type } from 'typebox';
import { driverNames } from './kinds.ts';
import { EsxSettings, HyperVSettings, XenServerSettings } from './remote/settings.ts';

export const HypervisorSettings = Type.Object(
  {
    disabled: Type.Optional(
      Type.Array(Type.Enum([...driverNames], { type: 'string' }), {
        description: 'Drivers that this host does not offer, although it finds them, such as `lxc`.',
      }),
    ),
    xenserver: Type.Optional(XenServerSettings),
    esx: Type.Optional(EsxSettings),
    hyperv: Type.Optional(HyperVSettings),
  },
  { description: 'See [Hypervisors](../operate/hypervisors.md).' },
);
export type HypervisorSettings = Static<typeof HypervisorSettings>;

/** The physical networks that this host's remote hypervisors are connected to. */
export const outsideNetworksOf = (settings: HypervisorSettings = {}): string[] =>
  Object.values(settings).flatMap((section) =>
    Object.keys((section as { networks?: object }).networks ?? {}),
  );
