/** An admin tries a provider whose settings are not saved: with a login, or for its effect on the users. It stores nothing, and issues no token. */
import { callbackPath } from '../../../proto/rest/identity/federation.ts';
import { identityRoutes } from '../../../proto/rest/identity.ts';
import { toBase64Url } from '../../base/bytes.ts';
import { cleanMessage } from '../../outbound/refusal.ts';
import type { IdentityContext } from '../context.ts';
import { expecting } from '../error.ts';
import { mustBeWhole, noRuleApplies } from '../federation/admission.ts';
import { stateOf, verifierBytes } from '../federation/login-state.ts';
import { applyRules, checkRules } from '../federation/mapping.ts';
import { previewSuccession } from '../federation/succession.ts';
import { checkFederationId } from './mapping.ts';

const shown = (text: string): string => cleanMessage(text, []);

export const serveProviderTrial = ({
  http,
  runtime,
  providers,
  formats,
  directory,
}: IdentityContext): void => {
  http.serve(identityRoutes.identityProvider.test, async ({ origin, body, query }) => {
    const { provider_id: providerId, oidc, rules, port, answer } = body;
    formats.require('federation', 'try an identity provider');
    checkFederationId(providerId);
    checkRules(rules);
    if (port === undefined) {
      if (answer) throw expecting('port', 'a request with an answer');
      const before = await directory.providers.get(providerId);
      const unsaved = { id: providerId, domainId: query.get('domain_id') ?? '' };
      return { body: { changes: await previewSuccession(directory, before ?? unsaved, oidc) } };
    }
    const attempt = answer?.attempt ?? {
      verifier: toBase64Url(runtime.chance.bytes(verifierBytes)),
      redirect_uri: origin + callbackPath(providerId),
    };
    // No protocol has this id, so the provider's answer is of no use for a real login.
    const state = stateOf(port, { providerId, protocolId: '', attempt });
    const result = await providers.trying(oidc, async (party) => {
      if (!answer) {
        const redirect_refusal = await party.check(attempt.redirect_uri);
        if (redirect_refusal) return { redirect_refusal };
        return { begun: { url: await party.loginUrl(attempt, state), attempt } };
      }
      const claims = await party.byCode(attempt, state, new URLSearchParams(answer.response));
      mustBeWhole(rules, claims);
      const mapped = applyRules(rules, claims);
      if (!mapped) throw noRuleApplies(providerId, claims);
      const user = {
        name: shown(mapped.name?.trim() || claims.sub),
        groups: mapped.groups.map(({ name, id = '' }) => shown(name ?? id)),
        roles: mapped.roles.map(({ role, project }) => shown(`${role}@${project}`)),
        claims: Object.keys(claims).sort().map(shown),
      };
      return { user };
    });
    return { body: result };
  });
};
