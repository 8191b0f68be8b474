/** The routes of the admin socket that hand out credentials. */

import { adminRoutes } from '../../proto/rest/cluster/admin.ts';
import { serial } from '../base/serial.ts';
import type { AdminSocket } from '../cluster/admin-socket.ts';
import { explainQuorum } from '../cluster/quorum-advice.ts';
import { frame } from '../http/frame.ts';
import type { AdminAccess } from '../identity/admin-access.ts';
import type { Core } from './core.ts';
import { type CloudAddress, cloudsYaml, newPassword, writeCredentials } from './credentials.ts';
import { otherEndpoints } from './frontend.ts';
import { cloudOf } from './host.ts';

/** People run this by hand. */
const resetsWaitingMax = 8;

export const serveAdminCredentials = (core: Core, socket: AdminSocket, access: AdminAccess): void => {
  const { config, directory } = core;
  const { serve } = frame(socket, core.journal);
  const cloud = (): CloudAddress => {
    const { publicUrl } = core.settings.current();
    return {
      ...cloudOf(directory, config),
      ...(publicUrl && { apiUrl: new URL(publicUrl).origin }),
      otherUrls: otherEndpoints(core, true).map(({ url }) => url),
    };
  };
  // One at a time, so that the file holds the password that was set last.
  const resets = serial('password reset', resetsWaitingMax);

  serve(adminRoutes.resetAdminPassword, (request) =>
    resets.run(async () => {
      const { password = newPassword() } = request.body;
      await access.resetPassword(password).catch(explainQuorum('reset the password'));
      request.record('admin.reset-password', 'admin');
      const file = await writeCredentials(directory, cloud(), password);
      return { body: { password, file } };
    }),
  );

  serve(adminRoutes.createCloudsYaml, async (request) => {
    const credential = await access
      .createCredential(`shoal admin clouds-yaml on ${config.name}`)
      .catch(explainQuorum('create credentials'));
    request.record('application_credential.create', credential.id);
    const text = await cloudsYaml(cloud(), credential);
    return { body: { credentialId: credential.id, cloudsYaml: text } };
  });
};
