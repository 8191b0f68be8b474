/**
 * DIR/s3.env: what S3 clients read from their environment, with a key of the admin's at the first host. Other keys are
 * made by `shoal s3-key create`.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { writeFileAtomic } from '../../agent/base/atomic-file.ts';
import { connect } from '../client.ts';
import type { Rehearsal } from './rehearsal.ts';

/** Twice is once: a key that was given out stays. */
export const writeS3File = async (rehearsal: Rehearsal): Promise<void> => {
  const file = join(rehearsal.directory, 's3.env');
  const [first] = rehearsal.hosts;
  if (!first || existsSync(file)) return;
  const client = await connect({ data: rehearsal.directory });
  const { credential } = await client.identity.call('POST /users/:userId/credentials/OS-EC2', {
    userId: client.userId,
    body: { tenant_id: client.projectId },
  });
  const lines = [
    `AWS_ACCESS_KEY_ID=${credential.access}`,
    `AWS_SECRET_ACCESS_KEY=${credential.secret}`,
    `AWS_ENDPOINT_URL=${first.s3Url}`,
    // Any name will do; clients want to sign for one.
    'AWS_DEFAULT_REGION=us-east-1',
  ];
  await writeFileAtomic(file, `${lines.join('\n')}\n`, { mode: 0o600 });
};
