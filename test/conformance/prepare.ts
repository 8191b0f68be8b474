/** What Tempest needs to find in a cloud: an admin, two images, two flavors and an external network. */
import { randomBytes } from 'node:crypto';
import { openstackProgram, run } from '../e2e/cloud.ts';

/** `env` selects the cloud. Disposing of the result deletes the images and flavors. */
export const prepareCloud = async (env, image) => {
  const openstack = async (...args) => {
    const { status, out, err } = await run(openstackProgram, args, env);
    if (status !== 0) throw new Error(`openstack ${args.slice(0, 2).join(' ')}: ${err.trim()}`);
    return out;
  };
  const json = async (...args) => JSON.parse(await openstack(...args, '--format', 'json'));

  await using made = new AsyncDisposableStack();
  const create = async (noun, ...args) => {
    const { id } = await json(noun, 'create', `tempest-${randomBytes(4).toString('hex')}`, ...args);
    made.defer(() => openstack(noun, 'delete', id));
    return id;
  };
  const addImage = () => create('image', '--public', '--disk-format', 'qcow2', '--file', image);
  const addFlavor = (ram, vcpus) => create('flavor', '--ram', ram, '--vcpus', vcpus, '--disk', '1');

  const config = await json('configuration', 'show', '--unmask');
  if (!config['auth.password']) throw new Error(`cloud ${env.OS_CLOUD} needs an admin's name and password`);
  const [external] = await json('network', 'list', '--external');
  if (!external) throw new Error(`cloud ${env.OS_CLOUD} has no external network`);
  const images = [await addImage(), await addImage()];
  const flavors = [await addFlavor('128', '1'), await addFlavor('192', '2')];
  const kept = made.move();
  return { json, config, external, image, images, flavors, [Symbol.asyncDispose]: () => kept.disposeAsync() };
};
