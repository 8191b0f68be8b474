/** What every remote driver does when the network, the host or the agent fails. */
import { X509Certificate } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { MiB, minuteMs } from '../../../proto/units.ts';
import { until } from '../../until.ts';
import { never, openBench, type Remote } from './bench.ts';
import { makeCredentials, password } from './test-host.ts';

/** As the reconciler does with an error that may pass. */
const retried = (work: () => Promise<unknown>) =>
  until('success', () =>
    work().then(
      () => true,
      (error) => (error.retryable ? false : Promise.reject(error)),
    ),
  );

export const proveFaults = (remote: Remote): void => {
  const { name } = remote;

  test.serial(
    `${name}: a host that is away is an error that passes, never a machine that is gone`,
    async (t) => {
      const { host, runtime, open, boot, fails } = await openBench(t, remote);
      const first = await open();
      const id = await boot(first);
      await first.close();
      host.link.cut();
      const driver = await open();
      t.regex(driver.remoteStatus().problem, /Cannot reach 127\.0\.0\.1/);
      await fails(driver.power(id), { code: 'UNREACHABLE' });
      await fails(driver.setPower(id, 'stopped'), { code: 'UNREACHABLE' });
      await fails(driver.destroy(id), { code: 'UNREACHABLE' });
      t.deepEqual(await driver.list(), [id]);
      t.like(await driver.definition(id), { id });

      host.link.restore();
      runtime.skip(minuteMs / 2);
      await until('the host', () => !driver.remoteStatus().problem);
      t.is(await driver.power(id), 'running');
    },
  );

  test.serial(`${name}: a host that does not answer, and a task that fails or never ends`, async (t) => {
    const { host, runtime, open, specOf, fails } = await openBench(t, remote);
    const driver = await open();
    const { id } = await driver.define(specOf(), never);
    host.starts.mode = 'fail';
    await fails(driver.setPower(id, 'running'), { code: 'CONFLICT', message: /memory/i });
    host.starts.mode = 'hang';
    const starting = fails(driver.setPower(id, 'running'), { code: 'TIMEOUT' });
    await until('the task', () => host.starts.hung > 0);
    runtime.skip(15 * minuteMs);
    await starting;

    host.link.isSilent = true;
    let hasEnded = false;
    const stopping = fails(driver.setPower(id, 'stopped'), { code: 'TIMEOUT' }).finally(
      () => (hasEnded = true),
    );
    await until('the timeout', () => hasEnded || (host.link.unanswered > 0 && runtime.skip(minuteMs)));
    await stopping;
    await fails(driver.power(id), { code: 'TIMEOUT' });
    host.link.restore();
    host.starts.mode = 'work';
    await retried(() => driver.setPower(id, 'running'));
    t.is((await host.describe(id)).power, 'running');
  });

  test.serial(`${name}: a login that has expired is renewed without an error`, async (t) => {
    const { host, open, boot } = await openBench(t, remote);
    const driver = await open();
    host.expireLogins();
    const id = await boot(driver);
    for (const power of ['paused', 'running'] as const) {
      const attempts = host.loginAttempts();
      host.expireLogins();
      await driver.setPower(id, power);
      t.is(await driver.power(id), power);
      t.true(host.loginAttempts() > attempts);
    }
  });

  test.serial(`${name}: the next agent finishes or removes a create that ended at any request`, async (t) => {
    const { host, open, specOf } = await openBench(t, remote);
    const before = await host.inventory();
    let driver = await open();
    const whole = specOf();
    await driver.define(whole, never);
    const wholeCount = (await host.inventory()).length;
    await driver.destroy(whole.id);

    /** False if the create was done before the fault. */
    const interrupt = async (fault: object, finishes: boolean): Promise<boolean> => {
      const spec = specOf();
      Object.assign(host.link, fault);
      const error = await driver.define(spec, never).then(
        () => undefined,
        (thrown) => thrown,
      );
      host.link.cut();
      await driver.close();
      host.link.restore();
      driver = await open();
      t.true(error?.retryable ?? true, error?.message);
      t.deepEqual(await driver.list(), [spec.id]);
      if (error) t.is(await driver.power(spec.id), undefined);
      if (finishes) {
        await retried(() => driver.define(spec, never));
        t.is((await host.inventory()).length, wholeCount);
        t.like(await host.describe(spec.id), { diskBytes: 8 * MiB });
      }
      await retried(() => driver.destroy(spec.id));
      t.deepEqual([await driver.list(), await host.inventory()], [[], before], JSON.stringify(fault));
      return error !== undefined;
    };
    for (const finishes of [true, false]) t.true(await interrupt({ bytesMax: MiB }, finishes));
    let requests = 0;
    while (await interrupt({ connectionsLeft: requests }, requests % 2 === 1)) requests++;
    t.true(requests >= 4, `a create has ${requests} requests`);
  });
};

/** For the drivers that speak HTTPS. */
export const proveTrust = (remote: Remote): void => {
  const { name } = remote;

  test.serial(
    `${name}: the password goes only to a certificate that the CA or the fingerprint vouches for`,
    async (t) => {
      const { host, folder, open } = await openBench(t, remote);
      const fingerprintOf = (file) => new X509Certificate(readFileSync(file)).fingerprint256;
      const [own, other] = [host.settings.caFile, (await makeCredentials(folder)).settings.caFile];
      const problemWith = async (settings: object) => (await open(settings)).remoteStatus().problem;
      const wrong = [
        { caFile: undefined },
        { caFile: other },
        { caFile: undefined, fingerprint: fingerprintOf(other) },
        { caFile: own, fingerprint: fingerprintOf(other) },
        { caFile: other, fingerprint: fingerprintOf(own) },
        { caFile: own, address: 'localhost' },
      ];
      for (const settings of wrong)
        t.regex(await problemWith(settings), new RegExp(`its certificate is not .*${fingerprintOf(own)}`));
      t.is(host.loginAttempts(), 0);
      for (const fingerprint of [fingerprintOf(own), fingerprintOf(own).replaceAll(':', '').toLowerCase()])
        t.is(await problemWith({ caFile: undefined, fingerprint }), undefined);
    },
  );

  test.serial(`${name}: a refused password is not tried again until its file changes`, async (t) => {
    const { host, folder, runtime, open, specOf, fails } = await openBench(t, remote);
    const passwordFile = join(folder, 'password');
    const driver = await open({ passwordFile });
    t.regex(driver.remoteStatus().problem, /Cannot log in .* ENOENT/);
    writeFileSync(passwordFile, `${password} mistyped`);
    for (const _ of [1, 2, 3])
      await fails(driver.define(specOf(), never), { code: 'UNREACHABLE', message: /refused the password/ });
    t.is(host.loginAttempts(), 1);
    writeFileSync(passwordFile, `${password}\r\n`);
    runtime.skip(minuteMs / 2);
    await until('the login', () => !driver.remoteStatus().problem);
  });
};
