/** How clients reach this host: certificates, proxies, and the other hosts that they can move to. */

import { ShoalError } from '../../proto/error.ts';
import { endpointRoutes } from '../../proto/rest/cluster/endpoint.ts';
import type { Site } from '../backup/site/open-site.ts';
import { sharedPorts } from '../cluster/api-address/limits.ts';
import type { Frontend } from '../http/frontend.ts';
import { certificateCheckMs, endpointsMax } from '../http/limits.ts';
import type { Http } from '../http/port.ts';
import { type HostCertificates, openCertificates } from '../http/tls/certificates.ts';
import { subjectOf } from '../http/tls/cluster-certificate.ts';
import { recentHosts, requireRecordRoom } from '../membership/storage-room.ts';
import { openPanel } from '../panel/serve.ts';
import { startReconciler } from '../runtime/reconciler.ts';
import { openAcme } from './acme.ts';
import { certificateNames } from './certificate-names.ts';
import type { Core } from './core.ts';
import { portsOf } from './host-config.ts';
import { ownName } from './host-name.ts';

export interface Frontends {
  readonly api: Frontend;
  readonly s3: Frontend;
  readonly addCaCopy: HostCertificates['addCopy'];
  readonly describeCertificates: HostCertificates['describe'];
  /** Serves the panel, the CA certificate, ACME challenges and the list of other hosts. */
  serve(http: Http): void;
}

/** They take no credentials, and load balancers and new clients ask them before they have the CA certificate. */
const plainPaths = [
  '/healthcheck',
  '/ca.pem',
  '/cluster/v1/ping',
  '/cluster/v1/ready',
  '/cluster/v1/endpoints',
];

/** Where clients can go on if this host fails. None behind a public URL: there the balancer picks the host. */
export const otherEndpoints = (
  { members, settings }: Pick<Core, 'members' | 'settings'>,
  isSecure: boolean,
): { name: string; url: string }[] => {
  if (settings.current().publicUrl !== undefined) return [];
  const scheme = isSecure || settings.current().allowHttp === false ? 'https' : 'http';
  const isDown = ({ state }: { readonly state: string }): number => Number(state !== 'alive');
  return members
    .list()
    .filter(({ hostId, state }) => hostId !== members.self && state !== 'left')
    .sort((a, b) => isDown(a) - isDown(b) || a.name.localeCompare(b.name))
    .flatMap(({ name, card }) => (card ? { name, url: card.apiUrl.replace(/^\w+/, scheme) } : []))
    .slice(0, endpointsMax);
};

const isShared = (settings: Core['settings'], origin: string): boolean =>
  URL.parse(origin)?.host === `${settings.current().apiAddress}:${sharedPorts.api}`;

const isPanelOrigin = ({ members, settings }: Core, origin: string): boolean => {
  const asking = URL.parse(origin);
  if (!asking) return false;
  const { names = [] } = settings.current().tls ?? {};
  if (isShared(settings, origin)) return true;
  return members.list().some(({ name, card }) => {
    const api = URL.parse(card?.apiUrl ?? '');
    return api?.port === asking.port && [api.hostname, name, ...names].includes(asking.hostname);
  });
};

export const openFrontends = async (
  core: Core,
  { requireWritable }: Pick<Site, 'requireWritable'>,
): Promise<Frontends> => {
  const { runtime, machine, directory, keyring, settings } = core;
  const certificateSettings = () => ({
    ...settings.current().tls,
    ...subjectOf(
      keyring.accepted(),
      certificateNames({ ...settings.current(), name: ownName(core.members) }),
    ),
  });
  const certificates = await openCertificates(
    {
      clock: runtime.clock,
      settings: certificateSettings,
      files: machine.files,
      issue: machine.programs.issueCertificate,
    },
    directory,
  );
  await certificates.refresh();
  for (const { text, nextStep } of certificates.findings()) runtime.log.warn(text, { nextStep });
  const reconciler = startReconciler(
    { runtime, reconcile: certificates.refresh },
    { name: 'certificates', periodMs: certificateCheckMs },
  );
  settings.onChange(reconciler.poke);
  core.peer.roster.onChange(reconciler.poke);
  core.keys.follow(async () => {
    await certificates.refresh();
    if (!certificates.isUpToDate())
      throw new ShoalError('BUSY', 'Cannot issue a certificate with the rotated keys');
  });
  core.closing('certificates', reconciler.stop);
  core.addHealthCheck(certificates.findings);
  const serveAcme = openAcme(core, certificates.refresh);
  const hosts = recentHosts(core.members);
  const forS3 = settings.track(({ trustedProxies, allowHttp, requestsPerProject }) => ({
    trustedProxies,
    allowHttp,
    requestsPerProject,
  }));

  return {
    api: {
      settings: settings.current,
      certificates,
      plainPaths,
      requireWritable,
      requireRecordRoom: () => requireRecordRoom(hosts),
      isPanelOrigin: (origin) => isPanelOrigin(core, origin),
    },
    s3: { settings: () => forS3, certificates, requireWritable },
    addCaCopy: certificates.addCopy,
    describeCertificates: certificates.describe,
    serve(http) {
      serveAcme(http);
      const panel = openPanel();
      http.serveRaw('/', async ({ path, headers, origin }) => {
        const others = path === '' ? otherEndpoints(core, origin.startsWith('https:')) : [];
        return panel(
          path,
          headers['if-none-match'],
          others.map(({ url }) => url),
        );
      });
      http.serveRaw('/ca.pem', async () => {
        const body = certificates.ca();
        if (!body) throw new ShoalError('BUSY', 'This host has no certificate yet. See "shoal health"');
        return { headers: { 'Content-Type': 'application/x-pem-file' }, body };
      });
      http.serve(endpointRoutes.listEndpoints, async ({ isSecure, origin }) => ({
        body: {
          endpoints: otherEndpoints(core, isSecure),
          allowHttp: settings.current().allowHttp ?? true,
          s3Url: `${origin.replace(/:\d+$/, '')}:${(isShared(settings, origin) ? sharedPorts : portsOf(core.config)).s3}`,
        },
      }));
    },
  };
};
