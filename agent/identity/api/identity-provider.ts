/** Identity providers of OS-FEDERATION, and their protocols, each of which names a mapping. */
import { newHexId } from '../../../proto/ids.ts';
import { callbackPath, OidcSettings } from '../../../proto/rest/identity/federation.ts';
import { identityRoutes } from '../../../proto/rest/identity.ts';
import { withoutSecrets } from '../../../proto/secret.ts';
import type { Call, CallOf } from '../../http/frame.ts';
import type { Formats } from '../../membership/formats.ts';
import type { IdentityContext } from '../context.ts';
import { everywhere } from '../directory.ts';
import { badRequest, conflict, notFound } from '../error.ts';
import { isSuccession, prepareSuccession } from '../federation/succession.ts';
import { protocolsMax } from '../limits.ts';
import type { ProtocolRow, ProviderRow } from '../records.ts';
import { type Filters, listed, matches } from './list-dialect.ts';
import { checkFederationId } from './mapping.ts';
import { linkOf } from './render.ts';

type Fields = CallOf<typeof identityRoutes.identityProvider.update>['body']['identity_provider'];

const path = 'OS-FEDERATION/identity_providers';

const filters: Filters<'identity_provider', ProviderRow> = {
  id: ({ id }) => id,
  enabled: ({ enabled }) => enabled,
};

/** Never the client's secret. */
const show = (origin: string, row: ProviderRow) => {
  const self = linkOf(origin, `${path}/${row.id}`);
  return {
    id: row.id,
    domain_id: row.domainId,
    enabled: row.enabled,
    description: row.description,
    remote_ids: row.remoteIds,
    authorization_ttl: row.authorizationMinutes,
    ...(row.oidc && { oidc: withoutSecrets(OidcSettings, row.oidc) }),
    links: { self, protocols: `${self}/protocols` },
  };
};

const showProtocol = (origin: string, providerId: string, { id, mappingId }: ProtocolRow) => {
  const provider = linkOf(origin, `${path}/${providerId}`);
  return {
    id,
    mapping_id: mappingId,
    links: { self: `${provider}/protocols/${id}`, identity_provider: provider },
  };
};

/** `oidc` is replaced as a whole, so that a stored secret is never sent to another issuer. Throws BAD_REQUEST. */
const withFields = (row: ProviderRow, asked: Fields): ProviderRow => {
  const next: ProviderRow = {
    ...row,
    ...(asked.enabled !== undefined && { enabled: asked.enabled }),
    ...(asked.description !== undefined && { description: asked.description }),
    ...(asked.remote_ids !== undefined && { remoteIds: asked.remote_ids ?? [] }),
    ...(asked.authorization_ttl !== undefined && { authorizationMinutes: asked.authorization_ttl }),
    ...(asked.oidc && { oidc: asked.oidc }),
  };
  if (next.oidc && next.remoteIds.length > 0 && !next.remoteIds.includes(next.oidc.issuer))
    throw badRequest(`remote_ids must be empty or include the issuer, ${next.oidc.issuer}.`);
  return next;
};

/** Throws NOT_FOUND. */
export const protocolOf = ({ protocols }: ProviderRow, id: string): ProtocolRow => {
  const found = protocols.find((one) => one.id === id);
  if (!found) throw notFound('protocol', id);
  return found;
};

export const serveIdentityProvider = (
  { http, directory, departures, providers: links }: IdentityContext,
  formats: Formats,
): void => {
  const { identityProvider: routes, protocol } = identityRoutes;
  const { providers } = directory;

  const mustExist = async ({ params: { providerId = '' } }: Call): Promise<ProviderRow> => {
    const row = formats.has('federation') && (await providers.get(providerId));
    if (!row) throw notFound('identity_provider', providerId);
    return row;
  };

  const change = async (request: Call, action: string, next: (row: ProviderRow) => ProviderRow) => {
    const { id } = await mustExist(request);
    return request.journaled(action, Object.values(request.params).join(' '), () =>
      directory.changing('provider', id, () => providers.change(id, next)),
    );
  };

  const noteLeavers = ({ id, domainId }: ProviderRow): Promise<void> =>
    departures.noteUsers(domainId, ({ federated, source }) => federated !== undefined && source?.id === id);

  const succession = async (before: Parameters<typeof isSuccession>[0], next: OidcSettings | undefined) =>
    next && isSuccession(before, next) ? { shutOut: await prepareSuccession(directory, before, next) } : {};

  /** Without an id, the provider gets a domain of its own, as in Keystone. */
  const domainFor = async (providerId: string, asked: string | null | undefined): Promise<string> => {
    if (asked != null) {
      if (!(await directory.domain(asked))) throw notFound('domain', asked);
      if ((await directory.configs.get(asked, ''))?.identity?.driver === 'ldap')
        throw badRequest(`The domain ${asked} takes its users from a directory. Choose another.`);
      return asked;
    }
    const id = newHexId();
    const description = `Auto generated federated domain for Identity Provider: ${providerId}`;
    await directory.domains.create(everywhere, { id, name: id, description, enabled: true, extra: {} });
    return id;
  };

  http.serve(routes.list, async (request) => {
    const { origin, query } = request;
    const rows = (await links.all()).filter(matches(query, filters));
    return { body: listed(request, { key: 'identity_providers', path }, rows, (row) => show(origin, row)) };
  });
  http.serve(routes.create, async (request) => {
    const { providerId: id = '' } = request.params;
    const asked = request.body.identity_provider;
    formats.require('federation', 'create an identity provider');
    checkFederationId(id);
    const taken = conflict('identity_provider', `Duplicate entry: ${id}`);
    if (await providers.get(id)) throw taken;
    const blank = { enabled: false, description: null, remoteIds: [], authorizationMinutes: null };
    const draft = withFields({ ...blank, id, domainId: '', protocols: [] }, asked);
    if (asked.oidc) await links.trying(asked.oidc, (party) => party.check(request.origin + callbackPath(id)));
    const domainId = await domainFor(id, asked.domain_id);
    const row = { ...draft, domainId, ...(await succession({ id, domainId }, asked.oidc)) };
    await request.journaled('identity_provider.create', id, async () => {
      if (!(await directory.changing('provider', id, () => providers.create(row)))) throw taken;
    });
    return { body: { identity_provider: show(request.origin, row) } };
  });
  http.serve(routes.show, async (request) => ({
    body: { identity_provider: show(request.origin, await mustExist(request)) },
  }));
  http.serve(routes.update, async (request) => {
    const asked = request.body.identity_provider;
    const before = await mustExist(request);
    if (asked.oidc) {
      const { id, oidc } = before;
      // Not every provider reports a missing secret before a real login.
      if (oidc?.client_secret && !asked.oidc.client_secret && oidc.client_id === asked.oidc.client_id)
        throw badRequest("The provider was not saved. Give the client's secret again.");
      await links.trying(asked.oidc, (party) => party.check(request.origin + callbackPath(id)));
    }
    const noted = await succession(before, withFields(before, asked).oidc);
    if (asked.enabled === false || (asked.oidc !== undefined && asked.oidc?.issuer !== before.oidc?.issuer))
      await noteLeavers(before);
    const row = await change(request, 'identity_provider.update', (present) =>
      withFields({ ...present, ...noted }, asked),
    );
    return { body: { identity_provider: show(request.origin, row) } };
  });
  http.serve(routes.remove, async (request) => {
    const row = await mustExist(request);
    const { id } = row;
    await noteLeavers(row);
    await request.journaled('identity_provider.delete', id, () =>
      directory.changing('provider', id, () => providers.delete(id)),
    );
    return {};
  });

  const answerProtocol = ({ origin, params: { protocolId = '' } }: Call, row: ProviderRow) => ({
    body: { protocol: showProtocol(origin, row.id, protocolOf(row, protocolId)) },
  });
  const without = (row: ProviderRow, id: string): ProtocolRow[] => {
    const gone = protocolOf(row, id);
    return row.protocols.filter((one) => one !== gone);
  };
  const askedProtocol = async (request: CallOf<typeof protocol.create>): Promise<ProtocolRow> => {
    const mappingId = request.body.protocol.mapping_id;
    await mustExist(request);
    if (!(await directory.mappings.get(mappingId))) throw badRequest(`Could not find mapping: ${mappingId}.`);
    return { id: request.params.protocolId ?? '', mappingId };
  };

  http.serve(protocol.list, async (request) => {
    const { id, protocols } = await mustExist(request);
    return {
      body: listed(request, { key: 'protocols', path: `${path}/${id}/protocols` }, protocols, (row) =>
        showProtocol(request.origin, id, row),
      ),
    };
  });
  http.serve(protocol.create, async (request) => {
    const asked = await askedProtocol(request);
    checkFederationId(asked.id);
    const row = await change(request, 'protocol.create', (present) => {
      if (present.protocols.some(({ id }) => id === asked.id))
        throw conflict('federation_protocol', `Duplicate entry: ${asked.id}`);
      if (present.protocols.length >= protocolsMax)
        throw badRequest(`An identity provider has at most ${protocolsMax} protocols.`);
      return { ...present, protocols: [...present.protocols, asked] };
    });
    return answerProtocol(request, row);
  });
  http.serve(protocol.show, async (request) => answerProtocol(request, await mustExist(request)));
  http.serve(protocol.update, async (request) => {
    const asked = await askedProtocol(request);
    const row = await change(request, 'protocol.update', (present) => ({
      ...present,
      protocols: [...without(present, asked.id), asked],
    }));
    return answerProtocol(request, row);
  });
  http.serve(protocol.remove, async (request) => {
    const { protocolId = '' } = request.params;
    await change(request, 'protocol.delete', (row) => ({ ...row, protocols: without(row, protocolId) }));
    return {};
  });
};
