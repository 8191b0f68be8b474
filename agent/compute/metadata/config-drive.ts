/** The config drive: a read-only disk labelled `config-2` that holds the metadata as it was when the drive was made. */
import { buildIso } from '../../hypervisor/iso9660.ts';
import { ec2MetaData } from './ec2.ts';
import { type Documents, type Instance, userDataOf } from './instance.ts';
import { openStackDocuments, openStackVersions } from './openstack.ts';

/** Nova leaves out the older ones by default. */
const ec2Versions = ['2009-04-04', 'latest'];

const inFolder = (folder: string, documents: Documents): [string, Documents[string]][] =>
  Object.entries(documents).map(([name, content]) => [`${folder}/${name}`, content]);

export const configFilesOf = (instance: Instance): Documents => {
  const { server, boot } = instance;
  const isRescued = server.mode === 'rescued';
  const files = (isRescued ? [] : (boot.files ?? [])).map(({ path, contents }, index) => ({
    path,
    contentPath: `/content/${String(index).padStart(4, '0')}`,
    bytes: Buffer.from(contents, 'base64'),
  }));
  // Only here: any process in the guest can ask the metadata service, but reading the drive takes root.
  const secrets = {
    admin_pass: (isRescued && boot.rescuePassword) || boot.adminPassword,
    ...(files.length > 0 && {
      files: files.map(({ path, contentPath }) => ({ path, content_path: contentPath })),
    }),
  };
  const userData = userDataOf(instance);
  return Object.fromEntries([
    ...openStackVersions.flatMap((version) =>
      inFolder(`openstack/${version}`, openStackDocuments(instance, version, secrets)),
    ),
    ...files.map(({ contentPath, bytes }) => [`openstack${contentPath}`, bytes]),
    ...ec2Versions.flatMap((version) =>
      inFolder(`ec2/${version}`, {
        'meta-data.json': JSON.stringify(ec2MetaData(instance, version)),
        ...(userData && { 'user-data': userData }),
      }),
    ),
  ]);
};

export const buildConfigDrive = (instance: Instance, atMs: number): Uint8Array => {
  const files = Object.entries(configFilesOf(instance)).map(([path, content]) => ({
    path,
    bytes: Buffer.from(content),
  }));
  return buildIso('config-2', files, atMs);
};
