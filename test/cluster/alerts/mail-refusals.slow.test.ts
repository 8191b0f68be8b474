/** A real mail server refuses at each step of SMTP, for a time or for good, while two alerts arise. */
import { text } from 'node:stream/consumers';
import test from 'ava';
import { hourMs } from '../../../proto/units.ts';
import { steadyTimers, useVirtualTime } from '../../fake/steady-time.ts';
import { until } from '../../until.ts';
import { filling, quiet, slowly, startHosts, undelivered } from './hosts.ts';
import { startMailServer } from './receivers.ts';

useVirtualTime(test);

/** The steps that each fault refuses. `b` and `c` are recipients. `c first` is c beside b, and `c alone` the data of its retry. */
const faults = ['greeting', 'login', 'sender', 'b,c', 'c', 'data', 'c,data', 'c first,c alone'];

for (const fault of faults)
  for (const responseCode of [421, 450, 452, 550])
    for (const unknown of [[], ['nobody']])
      test.serial(
        `${responseCode} at ${fault}${unknown.length > 0 ? ', beside an unknown recipient' : ''}`,
        async (t) => {
          const [steps, mails] = [new Set(fault.split(',')), []];
          const answer = (step) =>
            steps.has(step) ? Object.assign(new Error('no'), { responseCode }) : null;
          const smtp = await startMailServer(t, {
            disabledCommands: ['STARTTLS'],
            onConnect: (_, done) => done(answer('greeting')),
            onAuth: (_auth, _session, done) => done(answer('login'), { user: 'u' }),
            onMailFrom: (_address, _session, done) => done(answer('sender')),
            onRcptTo({ address }, { envelope }, done) {
              const [name] = address.split('@');
              if (name === 'nobody') return done(new Error('no such user'));
              done(answer(name) ?? (envelope.rcptTo.length > 0 ? answer(`${name} first`) : null));
            },
            async onData(stream, { envelope: { rcptTo } }, done) {
              const [id] = /^Message-ID: .*/m.exec(await text(stream));
              const error = answer('data') ?? (rcptTo[0].address.startsWith('c@') ? answer('c alone') : null);
              if (!error) mails.push(...rcptTo.map(({ address }) => ({ id, name: address[0] })));
              done(error);
            },
          });
          const idsOf = (name) => mails.filter((mail) => mail.name === name).map(({ id }) => id);
          const to = ['b', 'c', ...unknown].map((name) => `${name}@example.org`);
          const login = { user: 'u', password: 'p', allowClearPassword: true };
          const world = await startHosts(t, ['a'], { mail: { ...smtp.settings, ...login, to } });
          world.findings = [filling];
          await until('a refusal', slowly, () => undelivered(world).length > 0);
          world.findings = [];
          await quiet();
          t.is(undelivered(world).length, 1, 'health names it');
          // After a 421 the server hangs up, on all recipients.
          if (/^c( |$)/.test(fault) && responseCode !== 421)
            t.is(idsOf('b').length, 2, 'one recipient holds up no other');

          steps.clear();
          await steadyTimers.sleep(1.1 * hourMs);
          for (const ids of [idsOf('b'), idsOf('c')]) {
            t.is(new Set(ids).size, ids.length, 'nobody gets an alert twice');
            t.true(
              ids.length >= (responseCode < 500 ? 2 : 1),
              'only a final refusal drops one, and not the newest',
            );
          }
          t.is(undelivered(world).length, unknown.length);
        },
      );
