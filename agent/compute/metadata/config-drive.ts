/** The config drive: a read-only disk labelled `config-2` that holds the metadata as it was at creation. */
import { buildIso } from '../hypervisor/iso9660.ts';
import type { Documents, Instance } from './instance.ts';
import { openStackDocuments } from './openstack.ts';

export const configFilesOf = (instance: Instance): Documents => {
  const { server, boot } = instance;
  const password = (server.mode === 'rescued' && boot.rescuePassword) || boot.adminPassword;
  // Only here: any process in the guest can ask the metadata service, but reading the drive takes root.
  const documents = openStackDocuments(instance, { admin_pass: password });
  return Object.fromEntries(
    Object.entries(documents).map(([name, content]) => [`openstack/latest/${name}`, content]),
  );
};

export const buildConfigDrive = (instance: Instance, atMs: number): Uint8Array => {
  const files = Object.entries(configFilesOf(instance)).map(([path, content]) => ({
    path,
    bytes: Buffer.from(content),
  }));
  return buildIso('config-2', files, atMs);
};
