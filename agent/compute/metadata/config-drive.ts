/** The config drive: a read-only disk labelled `config-2` that holds the metadata as it was at creation. */
import { buildIso } from '../hypervisor/iso9660.ts';
import type { Instance } from './instance.ts';
import { openStackDocuments } from './openstack.ts';

export const buildConfigDrive = (instance: Instance, atMs: number): Uint8Array => {
  const { server, boot } = instance;
  const password = (server.mode === 'rescued' && boot.rescuePassword) || boot.adminPassword;
  // Only here: any process in the guest can ask the metadata service, but reading the drive takes root.
  const documents = openStackDocuments(instance, { admin_pass: password });
  const files = Object.entries(documents).map(([name, content]) => ({
    path: `openstack/latest/${name}`,
    bytes: Buffer.from(content),
  }));
  return buildIso('config-2', files, atMs);
};
