/** OS-FEDERATION with OpenID Connect: identity providers, their protocols, mappings, and the logins through them. */

import { type Static, type TProperties, type TSchema, Type } from 'typebox';
import { certificates } from '../../secret.ts';
import { KiB } from '../../units.ts';
import { Nullable, Str } from '../answer.ts';
import { route } from '../route.ts';
import { Token } from './auth.ts';
import { Domain, Project } from './resource.ts';
import {
  act,
  bodyBytesMax,
  Id,
  Links,
  ListOf,
  list,
  maybe,
  Name,
  only,
  read,
  send,
  strict,
} from './schema.ts';
import { clientSecret } from './secrets.ts';

/** Of a provider, a protocol or a mapping. Whoever creates one chooses its id. */
export const federationIdPattern = /^\w[\w.-]{0,63}$/;

const Text = Type.String({ minLength: 1, maxLength: 255 });
const Url = Type.String({ minLength: 1, maxLength: 2 * KiB });
const Exact = <Fields extends TProperties>(fields: Fields) => Type.Object(fields, strict);

const Values = Type.Optional(Type.Array(Text, { maxItems: 1000 }));
const DomainRef = Exact({ id: Type.Optional(Text), name: Type.Optional(Text) });

/** Keystone's schema 1.0, without what would make a login another user's: `user.id`, `user.domain` and the type `local`. */
const MappingRule = Exact({
  remote: Type.Array(
    Exact({
      type: Text,
      any_one_of: Values,
      not_any_of: Values,
      whitelist: Values,
      blacklist: Values,
      regex: Type.Optional(Type.Boolean()),
    }),
    { minItems: 1 },
  ),
  local: Type.Array(
    Exact({
      user: Type.Optional(
        Exact({
          name: Type.Optional(Text),
          email: Type.Optional(Text),
          type: Type.Optional(Type.Literal('ephemeral')),
        }),
      ),
      group: Type.Optional(Exact({ ...DomainRef.properties, domain: Type.Optional(DomainRef) })),
      groups: Type.Optional(Text),
      domain: Type.Optional(DomainRef),
      group_ids: Type.Optional(Text),
      projects: Type.Optional(Type.Array(Exact({ name: Text, roles: Type.Array(Exact({ name: Text })) }))),
    }),
    { minItems: 1 },
  ),
});
export type MappingRule = Static<typeof MappingRule>;

/** shoal's own field. Keystone leaves these to the web server in front of it. */
const client = {
  issuer: Url,
  client_id: Text,
  scope: Type.Optional(Url),
  ca_certificate: Type.Optional(Type.String({ minLength: 1, maxLength: 32 * KiB, ...certificates })),
  trusted_dashboards: Type.Optional(Type.Array(Url, { maxItems: 16 })),
};
export const OidcSettings = Exact({
  ...client,
  client_secret: Type.Optional(Type.String({ ...Name(KiB), ...clientSecret })),
});
export type OidcSettings = Static<typeof OidcSettings>;

const yearMinutes = 365 * 24 * 60;
const providerFields = {
  enabled: Type.Optional(Type.Boolean()),
  description: maybe(Type.String({ maxLength: 255 })),
  remote_ids: maybe(Type.Array(Text, { maxItems: 16, uniqueItems: true })),
  authorization_ttl: maybe(Type.Integer({ minimum: 0, maximum: yearMinutes })),
  oidc: Type.Optional(OidcSettings),
};
const IdentityProvider = Type.Object({
  id: Type.String(),
  domain_id: Type.String(),
  enabled: Type.Boolean(),
  description: Nullable(Type.String()),
  remote_ids: Type.Array(Type.String()),
  authorization_ttl: Nullable(Type.Integer()),
  oidc: Type.Optional(Type.Object(client)),
  links: Links,
});

const protocolFields = { mapping_id: Text };
const Protocol = Type.Object({ id: Type.String(), ...protocolFields, links: Links });

const mappingFields = {
  id: Type.Optional(Text),
  rules: Type.Array(MappingRule, { minItems: 1, maxItems: 1000 }),
  schema_version: maybe(Type.Literal('1.0')),
};
const Mapping = Type.Object({
  id: Type.String(),
  rules: Type.Array(MappingRule),
  schema_version: Type.String(),
  links: Links,
});

/** The calls on one record, which is created with PUT. */
const member = <
  One extends string,
  Path extends string,
  Created extends TProperties,
  Changed extends TProperties,
  Shown extends TSchema,
>(
  { one, title, path }: { one: One; title: string; path: Path },
  created: Created,
  changed: Changed,
  shown: Shown,
) => {
  const envelope = Type.Object(only(one, shown));
  return {
    create: send(`create${title}`, 'PUT', path, Exact(only(one, Exact(created))), envelope, 201),
    show: read(`show${title}`, path, envelope),
    update: send(`update${title}`, 'PATCH', path, Exact(only(one, Exact(changed))), envelope),
    remove: act(`delete${title}`, 'DELETE', path),
  };
};

const providers = '/v3/OS-FEDERATION/identity_providers';
const protocols = `${providers}/:providerId/protocols` as const;
const protocol = `${protocols}/:protocolId` as const;
const mappings = '/v3/OS-FEDERATION/mappings';
const auth = '/v3/auth/OS-FEDERATION';
const login = `${auth}/identity_providers/:providerId/protocols/:protocolId` as const;

const open = { api: 'identity', policy: 'public' } as const;
/** A browser is sent on from here. */
const redirect = <Path extends string>(name: string, path: Path) =>
  route({ ...open, name, method: 'GET', path, status: 302 });

/** What the client that began a login keeps to itself until the provider has answered. */
const Attempt = Exact({ verifier: Text, redirect_uri: Url });
export type LoginAttempt = Static<typeof Attempt>;

const Begun = Type.Object({ url: Type.String(), attempt: Attempt });
const Port = Type.Integer({ minimum: 1024, maximum: 65_535 });
/** `response` is the query of the provider's answer. */
const Answered = Exact({ attempt: Attempt, response: Type.String() });

/** The names of the users that another issuer replaces, that it brings back, and that stay out. */
const OidcChanges = Type.Object({
  losing: Type.Array(Str),
  returning: Type.Array(Str),
  disabled: Type.Array(Str),
});
export type OidcChanges = Static<typeof OidcChanges>;

/** shoal's own. With `port` it begins a login in a browser, and with `answer` says who has arrived. With neither it has `changes`. */
const testProvider = send(
  'testIdentityProvider',
  'POST',
  '/v3/shoal-oidc-test',
  Exact({
    provider_id: Text,
    oidc: OidcSettings,
    rules: mappingFields.rules,
    port: Type.Optional(Port),
    answer: Type.Optional(Answered),
  }),
  Type.Object({
    changes: Type.Optional(OidcChanges),
    begun: Type.Optional(Begun),
    /** In place of `begun`: what to change, if the provider refuses the redirect URI. */
    redirect_refusal: Type.Optional(Type.String()),
    user: Type.Optional(
      Type.Object({
        name: Type.String(),
        groups: Type.Array(Type.String()),
        roles: Type.Array(Type.String()),
        /** Their names. */
        claims: Type.Array(Type.String()),
      }),
    ),
  }),
  200,
);

/** The path to which a provider sends the browser back. */
export const callbackPath = (providerId: string): string =>
  `/identity${auth}/identity_providers/${providerId}/callback`;

export const federationRoutes = {
  identityProvider: {
    list: list(
      'listIdentityProviders',
      providers,
      ListOf('identity_providers', IdentityProvider),
      'identity_provider',
    ),
    ...member(
      { one: 'identity_provider', title: 'IdentityProvider', path: `${providers}/:providerId` },
      { ...providerFields, domain_id: maybe(Id) },
      providerFields,
      IdentityProvider,
    ),
    test: { ...testProvider, query: { domain_id: Str } },
  },
  protocol: {
    list: list('listProtocols', protocols, ListOf('protocols', Protocol)),
    ...member(
      { one: 'protocol', title: 'Protocol', path: protocol },
      protocolFields,
      protocolFields,
      Protocol,
    ),
  },
  mapping: {
    list: list('listMappings', mappings, ListOf('mappings', Mapping)),
    ...member(
      { one: 'mapping', title: 'Mapping', path: `${mappings}/:mappingId` },
      mappingFields,
      mappingFields,
      Mapping,
    ),
  },
  federation: {
    projects: read('getFederationProjects', '/v3/OS-FEDERATION/projects', ListOf('projects', Project)),
    domains: read('getFederationDomains', '/v3/OS-FEDERATION/domains', ListOf('domains', Domain)),
    byAccessToken: route({
      ...open,
      name: 'issueFederatedToken',
      method: 'POST',
      path: `${protocol}/auth`,
      answer: Type.Object({ token: Token }),
      status: 201,
    }),
    webSso: redirect('startWebSso', `${login}/websso`),
    webSsoByProtocol: redirect('startWebSsoByProtocol', `${auth}/websso/:protocolId`),

    // The rest are shoal's own, for the panel and `shoal login`.
    callback: redirect('returnFromProvider', `${auth}/identity_providers/:providerId/callback`),
    choices: route({
      ...open,
      name: 'showLoginChoices',
      method: 'GET',
      path: `${auth}/choices`,
      answer: Type.Object({
        choices: Type.Array(
          Type.Object({ provider_id: Type.String(), protocol_id: Type.String(), label: Type.String() }),
        ),
      }),
      status: 200,
    }),
    beginInBrowser: route({
      ...open,
      name: 'issueLoginUrl',
      method: 'POST',
      path: `${login}/browser`,
      /** The provider's answer is passed on to this port of 127.0.0.1, or else to the panel. */
      body: Exact({ port: Type.Optional(Port) }),
      answer: Begun,
      status: 200,
      bodyBytesMax,
    }),
    beginOnDevice: route({
      ...open,
      name: 'issueDeviceCode',
      method: 'POST',
      path: `${login}/device`,
      answer: Type.Object({
        device_code: Type.String(),
        user_code: Type.String(),
        url: Type.String(),
        expires_in: Type.Number(),
        interval: Type.Number(),
      }),
      status: 200,
    }),
    finish: route({
      ...open,
      name: 'issueTokenForCode',
      method: 'POST',
      path: `${login}/token`,
      body: Type.Union([Answered, Exact({ device_code: Type.String({ minLength: 1 }) })]),
      /** Status 202 with `wait` while the user has not confirmed a device code. */
      answer: Type.Object({
        token: Type.Optional(Token),
        wait: Type.Optional(Type.Enum(['authorization_pending', 'slow_down'])),
      }),
      status: 201,
      bodyBytesMax,
    }),
  },
} as const;
