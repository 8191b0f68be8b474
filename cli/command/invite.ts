/** shoal invite, shoal invite list, shoal invite revoke. */
import { type Command, InvalidArgumentError } from 'commander';
import { inviteSecondsDefault, inviteSecondsMax, inviteUsesMax } from '../../proto/rest/cluster/invite.ts';
import { printList, printOne } from '../output.ts';
import { online, settingsOf } from './options.ts';

const secondsPerUnit: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3_600, d: 86_400 };

export const parseSeconds = (text: string): number => {
  const unit = secondsPerUnit[text.slice(-1)];
  const seconds = unit ? Number(text.slice(0, -1)) * unit : Number(text);
  if (Number.isSafeInteger(seconds) && seconds > 0) return seconds;
  throw new InvalidArgumentError('Expected seconds, or a duration such as 30m, 12h or 7d.');
};

const parseExpiry = (text: string): number => {
  const seconds = parseSeconds(text);
  if (seconds <= inviteSecondsMax) return seconds;
  throw new InvalidArgumentError('An invite is valid for at most 7 days.');
};

const parseUses = (text: string): number => {
  if (/^[1-9]\d*$/.test(text) && Number(text) <= inviteUsesMax) return Number(text);
  throw new InvalidArgumentError(`Expected a whole number from 1 to ${inviteUsesMax}.`);
};

export const inviteCommands = (program: Command): void => {
  const invite = online(program.command('invite').description('print a token with which new hosts can join'))
    .option('--uses <count>', 'how many hosts may join with it (default: 1)', parseUses)
    .option(
      '--expires <duration>',
      'how long it is valid: seconds, or 30m, 12h, 7d',
      parseExpiry,
      inviteSecondsDefault,
    )
    .option(
      '--host-expires <duration>',
      'how long each host stays a member (default: until removed)',
      parseSeconds,
    )
    .action(async (options: { uses?: number; expires: number; hostExpires?: number }, command: Command) => {
      const { operator, format } = settingsOf(command);
      const created = await operator.call('POST /invites', {
        body: {
          expiresInSeconds: options.expires,
          ...(options.uses && { uses: options.uses }),
          ...(options.hostExpires && { hostExpiresInSeconds: options.hostExpires }),
        },
      });
      if (format === 'json') printOne(format, created.invite);
      else process.stdout.write(`${created.invite.token}\n`);
    });

  online(invite.command('list').description('list the invites that have not expired')).action(
    async (_, command: Command) => {
      const { operator, format } = settingsOf(command);
      const { invites } = await operator.call('GET /invites');
      printList(format, invites, [
        { title: 'ID', value: (row) => row.id },
        { title: 'USED', value: (row) => `${row.usedBy.length} of ${row.uses}` },
        { title: 'EXPIRES', value: (row) => new Date(row.expiresAtMs).toISOString() },
      ]);
    },
  );

  online(invite.command('revoke <id>').description('stop further hosts from joining with an invite')).action(
    async (id: string, _, command: Command) => {
      const { operator } = settingsOf(command);
      await operator.call('DELETE /invites/:invite', { invite: id });
      process.stderr.write(`Invite ${id} is revoked. Hosts that joined with it remain members.\n`);
    },
  );
};
