/** Turns the options of a cloud into the `auth` object of a Keystone login, as keystoneauth's plugins do. */
import { ShoalError } from '../../proto/error.ts';

/** The first of these options that is set. */
export type Option = (...names: string[]) => string | undefined;

const reference = (id: string | undefined, name: string | undefined): object | undefined =>
  id === undefined ? (name === undefined ? undefined : { name }) : { id };

const domainOf = (option: Option, owner: 'user' | 'project'): object => {
  const name = option(`${owner}_domain_name`);
  return (
    // Earlier releases took the name `default` for the id.
    reference(option(`${owner}_domain_id`) ?? (name === 'default' ? name : undefined), name) ??
    reference(option('domain_id'), option('domain_name')) ??
    reference(option('default_domain_id', 'default_domain'), option('default_domain_name')) ?? {
      id: 'default',
    }
  );
};

const scopeOf = (option: Option): object | undefined => {
  const [id, name] = [option('project_id', 'tenant_id'), option('project_name', 'tenant_name')];
  const domain = reference(option('domain_id'), option('domain_name'));
  const trust = option('trust_id');
  if (trust !== undefined) return { 'OS-TRUST:trust': { id: trust } };
  if (id !== undefined) return { project: { id } };
  if (name !== undefined) return { project: { name, domain: domainOf(option, 'project') } };
  if (option('system_scope') !== undefined) return { system: { all: true } };
  return domain && { domain };
};

const impliedType = (option: Option): string => {
  if (option('application_credential_secret') !== undefined) return 'applicationcredential';
  return option('token') !== undefined && option('password') === undefined ? 'token' : 'password';
};

const bareType = (type: string): string => type.trim().replace(/^v3/, '');

export interface LoginOptions {
  /** The `auth` object of a Keystone login, without a one-time code. */
  readonly auth: object;
  /** Present where the options name a user. `isRequired`: they also name the method, so the cloud need not ask. */
  readonly totp?: {
    readonly user: object;
    readonly passcode: string | undefined;
    readonly isRequired: boolean;
  };
}

/** `source` names the options in errors. Throws BAD_REQUEST. */
export const authRequestOf = (source: string, option: Option): LoginOptions => {
  const refuse = (why: string): never => {
    throw new ShoalError('BAD_REQUEST', `Cannot log in with ${source}: ${why}`);
  };
  const need = (name: string): string => option(name) ?? refuse(`${name} is missing`);
  const user = (): object => {
    const id = option('user_id');
    return id === undefined ? { name: need('username'), domain: domainOf(option, 'user') } : { id };
  };
  const proofOf = (type: string): [method: string, proof: object] => {
    switch (type) {
      case 'password':
        return ['password', { user: { ...user(), password: need('password') } }];
      case 'token':
        return ['token', { id: need('token') }];
      case 'applicationcredential': {
        const [id, name] = [option('application_credential_id'), option('application_credential_name')];
        const credential =
          id === undefined && name !== undefined
            ? { name, user: user() }
            : { id: need('application_credential_id') };
        return ['application_credential', { ...credential, secret: need('application_credential_secret') }];
      }
      default:
        return refuse(
          `auth_type is ${JSON.stringify(named === 'multifactor' ? type : given)}. Use password, token, v3applicationcredential or v3multifactor`,
        );
    }
  };

  const given = option('auth_type', 'auth_plugin') ?? impliedType(option);
  const named = bareType(given);
  const types = named === 'multifactor' ? need('auth_methods').split(',').map(bareType) : [named];
  const isRequired = types.includes('totp');
  // A code alone is no proof.
  const others = types.filter((type) => type !== 'totp');
  const proofs = Object.fromEntries((others.length > 0 ? others : ['password']).map(proofOf));
  const identity = { methods: Object.keys(proofs), ...proofs };
  return {
    auth: proofs.application_credential ? { identity } : { identity, scope: scopeOf(option) },
    ...((isRequired || proofs.password) && {
      totp: { user: user(), passcode: option('passcode'), isRequired },
    }),
  };
};
