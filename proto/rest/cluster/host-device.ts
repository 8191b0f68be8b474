/** A host's PCI and USB devices, and offering them to servers. */
import { type Static, Type } from 'typebox';
import { route } from '../route.ts';

export const deviceNamePattern = '[A-Za-z0-9][A-Za-z0-9_.-]{0,63}';

const OptionalText = Type.Union([Type.String(), Type.Null()]);

const HostDevice = Type.Object({
  /** Such as `0000:01:00.0`, or the USB port `1-2.3`. */
  address: Type.String(),
  bus: Type.Enum(['pci', 'usb']),
  /** Vendor and product, such as `10de:2684`. */
  id: Type.String(),
  description: Type.String(),
  driver: OptionalText,
  iommuGroup: Type.Union([Type.Number(), Type.Null()]),
  /** The name that flavors ask for. */
  offeredAs: OptionalText,
  /** The server that holds it. */
  serverId: OptionalText,
  /** Why it cannot be passed to a server. */
  obstacle: OptionalText,
});
export type HostDevice = Static<typeof HostDevice>;

export const HostDevices = Type.Object({ devices: Type.Array(HostDevice) });

const common = { api: 'cluster', policy: 'admin' } as const;

export const hostDeviceRoutes = {
  /** Without bridges and hubs. An offered device is listed even if it is gone. */
  listHostDevices: route({
    ...common,
    name: 'listHostDevices',
    method: 'GET',
    path: '/v1/hosts/:host/devices',
    answer: HostDevices,
    status: 200,
  }),
  /** Offers the device's whole card and IOMMU group, and answers with those. 409 if something stands in the way. */
  offerHostDevice: route({
    ...common,
    name: 'offerHostDevice',
    method: 'PUT',
    path: '/v1/hosts/:host/devices/:address',
    body: Type.Object({ name: Type.String({ maxLength: 255 }) }, { additionalProperties: false }),
    answer: HostDevices,
    status: 200,
  }),
  /** Gives the group back to the host. 409 while a server holds it. */
  withdrawHostDevice: route({
    ...common,
    name: 'withdrawHostDevice',
    method: 'DELETE',
    path: '/v1/hosts/:host/devices/:address',
    status: 204,
  }),
} as const;
