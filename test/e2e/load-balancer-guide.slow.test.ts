/** Runs the commands of docs/guides/load-balancers.md as a plain member, with real guests. */
import { join } from 'node:path';
import test from 'ava';
import { addMember } from '../automation/stack.ts';
import { textsOf } from '../docs/blocks.ts';
import { notIsolated } from '../fabric/box.ts';
import { guestImage } from '../guest/guest.ts';
import { lacking, skipIf } from '../skip.ts';
import { clientsMissing, qemuMissing, startCloud } from './cloud.ts';
import { openShell } from './guide.ts';
import { spreadsOver } from './web.ts';

const [servers, create, show, members, other, remove] = textsOf('docs/guides/load-balancers.md', 'sh');
const missing = lacking('haproxy', 'jq', 'curl', 'python3-octaviaclient');

skipIf(test, notIsolated() || qemuMissing() || clientsMissing() || missing)(
  'the load balancer guide runs as written, and leaves only the servers',
  async (t) => {
    const cloud = await startCloud(1);
    t.teardown(cloud.stop);
    await addMember(cloud);
    const env = { OS_CLIENT_CONFIG_FILE: join(cloud.directory, 'clouds.yaml'), OS_CLOUD: 'member' };
    const sh = openShell(env, cloud.directory);
    const namesOf = async (noun) =>
      JSON.parse(await sh(`shoal ${noun} list --output json`)).map(({ name }) => name);
    await sh(`shoal image create guest --file "${await guestImage()}"\n${servers}`);

    const [answer, address] = (await sh(`${create}echo $address`)).split('\n').slice(-2);
    t.regex(answer, /^web[12]$/);
    await spreadsOver(address, 80, ['web1', 'web2']);
    t.regex(await sh(show), /^members +name=web1 address=[\d.]+:8080 health=[A-Z]+$/m);
    await sh(members);
    await spreadsOver(address, 80, ['web2', 'web3']);
    t.regex(await sh(other), /total_connections +\| [1-9]/);
    await spreadsOver(address, 80, ['web3']);
    t.regex(await sh(show), /name=web2 .* health=DRAINING/);

    await sh(remove);
    t.deepEqual([await namesOf('load-balancer'), await namesOf('floating-ip')], [[], []]);
    t.deepEqual(await namesOf('security-group'), ['default']);
    t.is((await namesOf('server')).length, 3);
  },
);
