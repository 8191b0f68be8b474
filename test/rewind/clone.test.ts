import test from 'ava';
import { guestUuidOf } from '../../agent/compute/record/guest-identity.ts';
import { bootKey } from '../../agent/compute/record/records.ts';
import { keptFields, serverFields } from '../../agent/compute/rewind/copied-fields.ts';
import { cloneServer } from '../../proto/client/clone.ts';
import { neutron } from '../../proto/client/network.ts';
import { callApi } from '../compute/cloud.ts';
import { clientOf } from '../import/rig.ts';
import { openRig } from './rig.ts';

test('a clone is a new machine with the present content of all disks, and leaves no point', async (t) => {
  const rig = await openRig(t, { isScheduling: false });
  const api = clientOf(rig);
  const { id, path } = await rig.newServer({ networks: 'auto', user_data: btoa('mkfs') });
  await rig.writeAll(id, 'before');
  const clone = await cloneServer(api, id, { name: 'two', stopped: true });
  await rig.reaches(clone.id, 'SHUTOFF');
  await rig.writeAll(id, 'after');
  t.deepEqual(await rig.readAll(clone.id), ['before', 'before']);
  const record = await rig.record(clone.id);
  t.deepEqual([guestUuidOf(record), record.hostName, record.hasUserData], [clone.id, 'two', false]);
  const macOf = async (device_id) => (await neutron.port.query(api, { device_id }))[0].mac_address;
  t.not(await macOf(clone.id), await macOf(id));

  await t.throwsAsync(cloneServer(api, id, { name: ' ' }), { code: 'BAD_REQUEST' });
  await t.throwsAsync(cloneServer(clientOf(rig, 'member:p2'), id, { name: 'mine' }), { code: 'NOT_FOUND' });
  t.deepEqual((await rig.timeline(path)).points, []);
});

test('a clone has the fields that are declared as kept, and names those that it loses', async (t) => {
  const rig = await openRig(t, { isScheduling: false });
  const api = clientOf(rig);
  const userData = '#cloud-config\npassword: secret\nruncmd: [mkfs]\n';
  const fields = { metadata: { a: '1' }, accessIPv4: '192.0.2.9', 'OS-DCF:diskConfig': 'AUTO' };
  const { id } = await rig.newServer({ ...fields, networks: 'auto', user_data: btoa(userData) });
  const [port] = await neutron.port.query(api, { device_id: id });
  const body = { port: { security_groups: [], port_security_enabled: false, admin_state_up: false } };
  await callApi(`${rig.api.url}/network/v2.0/ports/${port.id}`, 'PUT', { body });
  const clone = await cloneServer(api, id, { name: 'two', stopped: true });
  const [original, copy] = [await rig.record(id), await rig.record(clone.id)];
  t.like(copy, { metadata: fields.metadata, diskConfig: 'AUTO', accessIPv4: '' });
  t.like(copy, keptFields(serverFields, original));
  t.regex(clone.result.changed.join(), /access address 192\.0\.2\.9.*does not run the original's user data/);
  t.regex(clone.result.access.join(), /keeps the password.*has port security.*is enabled/);

  const third = await rig
    .reaches(clone.id, 'SHUTOFF')
    .then(() => cloneServer(api, clone.id, { name: 'three' }));
  for (const each of [clone, third])
    t.is(
      atob((await rig.cloud.records.boots.get(each.id, bootKey)).userData),
      '#cloud-config\nuser: { lock_passwd: false }\n',
    );
});

test('a clone keeps its port security on a network that has none by default', async (t) => {
  const rig = await openRig(t, { isScheduling: false });
  const api = clientOf(rig);
  const { id } = await rig.newServer({ networks: 'auto' });
  const [{ network_id, security_groups }] = await neutron.port.query(api, { device_id: id });
  const body = { network: { port_security_enabled: false } };
  t.is((await callApi(`${rig.api.url}/network/v2.0/networks/${network_id}`, 'PUT', { body })).status, 200);
  const clone = await cloneServer(api, id, { name: 'two', stopped: true });
  t.like(await neutron.port.query(api, { device_id: clone.id }), [
    { port_security_enabled: true, security_groups },
  ]);
  t.regex(clone.result.access.join(), /^If the guest has cloud-init, that locks the default user's password/);
});
