/** Three real agents and rsyslog, which asks for a client certificate. `test/cluster/syslog.test.ts` covers the logic. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { minuteMs } from '../../proto/units.ts';
import { takePorts } from '../ports.ts';
import { lacking, skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { startCloud } from './cloud.ts';

const openRsyslog = async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'syslog-'));
  const [cert, key, config, out, pid] = ['cert', 'key', 'config', 'out', 'pid'].map((name) =>
    join(directory, name),
  );
  const port = await takePorts();
  const request = 'req -x509 -newkey rsa:2048 -nodes -subj /CN=logs -addext subjectAltName=IP:127.0.0.1';
  execFileSync('openssl', [...request.split(' '), '-out', cert, '-keyout', key], { stdio: 'ignore' });
  writeFileSync(out, '');
  writeFileSync(
    config,
    `global(defaultNetstreamDriverCAFile="${cert}" defaultNetstreamDriverCertFile="${cert}"
       defaultNetstreamDriverKeyFile="${key}" maxMessageSize="32k")
     module(load="imtcp" streamDriver.name="gtls" streamDriver.mode="1" streamDriver.authMode="x509/certvalid")
     input(type="imtcp" address="127.0.0.1" port="${port}")
     template(name="line" type="string" string="%hostname% %msg%\\n")
     if $app-name == "shoal" then action(type="omfile" file="${out}" template="line")`,
  );
  let server = null;
  t.teardown(() => {
    server.kill('SIGKILL');
    rmSync(directory, { recursive: true });
  });
  const [ca, keyText] = [cert, key].map((file) => readFileSync(file, 'utf8'));
  return {
    anonymous: { host: '127.0.0.1', port, ca },
    identity: { certificate: ca, key: keyText },
    start() {
      server = spawn('/usr/sbin/rsyslogd', ['-n', '-f', config, '-i', pid], { stdio: 'ignore' });
    },
    async stop() {
      server.kill();
      await once(server, 'exit');
    },
    lines: () => readFileSync(out, 'utf8').split('\n').slice(0, -1),
  };
};

skipIf(test, lacking('rsyslog-gnutls'))(
  'rsyslog gets every event, after it refused us, was down, and the sender died',
  async (t) => {
    const [rsyslog, cloud] = await Promise.all([openRsyslog(t), startCloud(3)]);
    t.teardown(() => cloud.stop());
    rsyslog.start();
    await cloud.shoalOk('health', '--wait');
    const isReported = async () =>
      /JOURNAL_UNSENT/.test((await cloud.shoal('health', '--output', 'json')).out);
    const hasAllEvents = async () => {
      const events = JSON.parse(await cloud.shoalOk('event', 'list', '--limit', '1000', '--output', 'json'));
      const wanted = events.map((event) => JSON.stringify(event));
      await until('all events', { withinMs: 2 * minuteMs, catches: true }, async () => {
        const got = rsyslog.lines().map((line) => JSON.stringify(JSON.parse(line.slice(line.indexOf('{')))));
        return wanted.every((event) => got.includes(event));
      });
      return events;
    };

    await cloud.shoalOk('config', 'set', 'syslog', JSON.stringify(rsyslog.anonymous));
    await until('the refusal is reported', { withinMs: minuteMs, catches: true }, isReported);
    await cloud.shoalOk(
      'config',
      'set',
      'syslog',
      JSON.stringify({ ...rsyslog.anonymous, ...rsyslog.identity }),
    );
    t.notRegex(await cloud.shoalOk('config', 'get', 'syslog'), /PRIVATE KEY/);
    await hasAllEvents();

    await rsyslog.stop();
    await cloud.shoalOk('project', 'create', 'während');
    await until('the outage is reported', { withinMs: minuteMs, catches: true }, isReported);
    const [sender] = (await cloud.hosts()).toSorted((a, b) => (a.hostId < b.hostId ? -1 : 1));
    await cloud.shoalOk('dev', 'kill', sender.name);
    rsyslog.start();
    t.true((await hasAllEvents()).some(({ action }) => action === 'project.create'));
    await until(
      'health has recovered',
      { withinMs: minuteMs, catches: true },
      async () => !(await isReported()),
    );
    for (const line of rsyslog.lines()) t.regex(line, /^shoal-\d \{/);
  },
);
