import test from 'ava';
import { openFirmwareCopies } from '../../../agent/compute/machine/firmware-copies.ts';
import { fixedFormats } from '../../../agent/membership/formats.ts';
import { useVirtualTime } from '../../fake/steady-time.ts';
import { each, failing, openMachineParts, running, serverId, sleep } from '../parts.ts';

useVirtualTime(test);
const setUp = async () => {
  const parts = await openMachineParts(undefined, { hardware: { firmware: 'uefi', tpm: true } });
  const store = (text) => {
    for (const name of ['uefiVariables', 'tpmState']) parts.hypervisor.guestStores(serverId, name, text);
  };
  store('old');
  return {
    ...parts,
    store,
    server: await parts.read(),
    stored: () => `${parts.machine().firmware} ${parts.machine().tpmState}`,
    keys: async () =>
      (await parts.records.uefiVariables.range(serverId, { limit: 9 })).entries.map(({ sortKey }) => sortKey),
  };
};

test("only the server's present host saves its firmware, and replaces the older row", (t) => {
  const keysAfter = async (record, seen = {}) => {
    const parts = await setUp();
    await openFirmwareCopies({ ...parts, formats: fixedFormats(6) }).save(parts.server);
    await parts.change(record);
    await parts.firmware.save({ ...parts.server, ...seen });
    return parts.keys();
  };
  return each(t, keysAfter, [
    [{}, ['epoch-000000000001']],
    [{ epoch: 2 }, ['boot']],
    [{ epoch: 2 }, { epoch: 2 }, ['boot']],
    [{ wanted: 'deleted' }, []],
  ]);
});

test('the copy replaces only stores that are missing, regained or of an earlier epoch', (t) => {
  const storedAfter = async (work) => {
    const parts = await setUp();
    await parts.firmware.save(parts.server);
    parts.store('new');
    delete parts.machine().tpmState;
    await work(parts.firmware, parts.server);
    return parts.stored();
  };
  return each(t, storedAfter, [
    [(copies, server) => copies.restore(server), 'new old'],
    [(copies, server) => copies.save(server).then(() => copies.restore(server)), 'new old'],
    [(copies, server) => copies.refresh(server), 'new undefined'],
    [(copies, server) => copies.refresh({ ...server, epoch: 2 }), 'old old'],
    [(copies, server) => copies.bringBack(running({ hardware: { firmware: 'uefi' } }), server), 'new old'],
    [(copies, server) => copies.replace(server, {}), 'new undefined'],
  ]);
});

test('changes are saved at most once a second, again after a failure, and not after a stop', async (t) => {
  const { firmware, hypervisor, server, keys } = await setUp();
  let saves = 0;
  const savesAfter = async (changes, ms) => {
    for (let count = 0; count < changes; count++) firmware.saveSoon(serverId, () => ++saves && server);
    await sleep(ms);
    return saves;
  };
  const { readFirmware } = hypervisor;
  hypervisor.readFirmware = failing('BUSY');
  t.is(await savesAfter(1, 500), 1);
  hypervisor.readFirmware = readFirmware;
  t.deepEqual([await savesAfter(0, 5_000), (await keys()).length], [2, 1]);
  t.deepEqual([await savesAfter(3, 500), await savesAfter(0, 5_000)], [3, 4]);
  await firmware.stop();
  t.is(await savesAfter(1, 5_000), 4);
});
