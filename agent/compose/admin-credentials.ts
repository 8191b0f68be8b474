/** The routes of the admin socket that hand out credentials and rotate keys. */

import { hasCode, ShoalError } from '../../proto/error.ts';
import { adminRoutes } from '../../proto/rest/cluster/admin.ts';
import { serial } from '../base/serial.ts';
import type { AdminSocket } from '../cluster/admin-socket.ts';
import { serveKeys } from '../cluster/keys/serve-keys.ts';
import { explainQuorum } from '../cluster/quorum-advice.ts';
import { frame } from '../http/frame.ts';
import { isAdmin } from '../http/port.ts';
import { retry } from '../runtime/retry.ts';
import type { Core } from './core.ts';
import { type CloudAddress, cloudsYaml, newPassword, writeCredentials } from './credentials.ts';
import { otherEndpoints } from './frontend.ts';
import { clientCloudOf, cloudOf } from './host.ts';
import { ownName } from './host-name.ts';
import type { Services } from './services.ts';

/** People run this by hand. */
const resetsWaitingMax = 8;
/** For this long after its start, an agent that is not ready lets a login wait. */
const startMs = 30_000;
const startPollMs = 200;

export const serveAdminCredentials = (
  core: Core,
  socket: AdminSocket,
  { identity, addCaCopy }: Services,
  isReady: () => boolean,
): void => {
  const access = identity.adminAccess;
  const { config, directory } = core;
  const { serve } = frame(socket, core.journal);
  const cloud = (): CloudAddress => {
    const { otherUrls = [], ...address } = clientCloudOf(directory, {
      ...core.settings.current(),
      region: config.region,
    });
    return { ...address, otherUrls: [...otherUrls, ...otherEndpoints(core, true).map(({ url }) => url)] };
  };
  // One at a time, so that the file holds the password that was set last.
  const resets = serial('password reset', resetsWaitingMax);

  // The first start of a cluster creates the admin, after the service manager has been told that the agent runs.
  const startEndsMs = core.runtime.clock.monotonicMs() + startMs;
  const issueToken: typeof identity.issueAdminToken = (projectId) => {
    let wasReady = false;
    const forMs = startEndsMs - core.runtime.clock.monotonicMs();
    return retry(core.runtime, { forMs, shouldRetry: () => !wasReady, pauseMs: () => startPollMs }, () => {
      wasReady = isReady();
      return identity.issueAdminToken(projectId);
    }).catch((cause: unknown) => {
      if (hasCode(cause, 'CONFLICT') && !wasReady)
        throw new ShoalError('BUSY', 'Cannot log in: the agent is still starting. Try again in a moment');
      return explainQuorum('log in')(cause);
    });
  };

  serve(adminRoutes.resetAdminPassword, (request) =>
    resets.run(async () => {
      const { password = newPassword() } = request.body;
      await access.resetPassword(password).catch(explainQuorum('reset the password'));
      request.record('admin.reset-password', 'admin');
      const file = await writeCredentials(directory, cloud(), { password }, core.machine.files);
      return { body: { password, file } };
    }),
  );

  serve(adminRoutes.createCloudsYaml, async (request) => {
    const credential = await access
      .createCredential(`shoal admin clouds-yaml on ${ownName(core.members)}`)
      .catch(explainQuorum('create credentials'));
    request.record('application_credential.create', credential.id);
    const text = await cloudsYaml(cloud(), credential);
    return { body: { credentialId: credential.id, cloudsYaml: text } };
  });

  serve(adminRoutes.createAdminToken, async (request) => {
    const { token, payload, principal, projectId } = await issueToken(request.body.projectId);
    request.record('token.issue', payload.auditId);
    const body = {
      token,
      lifeMs: payload.expiresAtMs - payload.issuedAtMs,
      userId: principal.user.id,
      projectId,
      isAdmin: isAdmin(principal),
      apiUrl: cloudOf(directory, config).apiUrl,
    };
    return { body };
  });

  serve(adminRoutes.addCaCopy, async ({ body }) => {
    await addCaCopy(body.path, body.text);
    return {};
  });

  serveKeys({ serve }, core.keys);
};
