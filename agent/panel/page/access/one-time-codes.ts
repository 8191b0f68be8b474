/** The card on which users turn their second factor on and off. */
import { keystone } from '../api.ts';
import { logInAgain, session } from '../session.ts';
import { type Action, buttons } from '../ui/action.ts';
import { copyable } from '../ui/copy.ts';
import { openForm } from '../ui/form.ts';
import { type Children, html } from '../ui/html.ts';
import { useLive } from '../ui/live.ts';
import { badge, card, whenLoaded } from '../ui/parts.ts';
import { passcodeField } from '../ui/passcode-field.ts';

/** Must the user give a code with the password? */
export const needsPasscode = async (): Promise<boolean> => {
  const { options } = (await keystone.call('GET /users/:userId', { userId: session().user.id })).user;
  const rules = (options.multi_factor_auth_enabled && options.multi_factor_auth_rules) || [];
  return rules.flat().includes('totp') && !rules.some((rule) => rule.join() === 'password');
};

/** 160 bits in base32, as RFC 4226 recommends. */
const newSecret = (): string =>
  Array.from(
    crypto.getRandomValues(new Uint8Array(32)),
    (byte) => 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567'[byte % 32],
  ).join('');

const proofFields = [
  {
    name: 'password',
    label: 'Password',
    type: 'password',
    attributes: { autocomplete: 'current-password' },
    errors: /password/i,
  },
  passcodeField,
] as const;

const openTurnOn = (): void => {
  const [{ user }, secret] = [session(), newSecret()];
  const account = encodeURIComponent(`${user.name}@${location.hostname}`);
  openForm('Turn on one-time codes', {
    intro: html`<div class="stack tight">
      <p>Add this secret to an authenticator app:</p>
      ${copyable('the secret', secret)}
      <p>Or give the app this URI:</p>
      ${copyable('the URI', `otpauth://totp/shoal:${account}?secret=${secret}&issuer=shoal`)}
      <p>Nothing changes until you confirm with a code from the app. If you lose the app, only an admin can let you in.</p>
    </div>`,
    fields: proofFields,
    submitLabel: 'Turn on',
    success: 'One-time codes are on.',
    async submit({ password, passcode }) {
      await keystone.call('POST /users/:userId/shoal-totp/enable', {
        userId: user.id,
        body: {
          totp: { password, secret, passcode: passcode.replaceAll(' ', '') },
        },
      });
      // A token from a login without a code can no longer switch projects.
      await logInAgain(password, passcode);
    },
  });
};

const openTurnOff = (): void =>
  openForm('Turn off one-time codes', {
    intro: 'Your password alone will log you in, and the secret in your app is forgotten.',
    fields: proofFields,
    submitLabel: 'Turn off',
    isDestructive: true,
    success: 'One-time codes are off.',
    submit: ({ password, passcode }) =>
      keystone.call('POST /users/:userId/shoal-totp/disable', {
        userId: session().user.id,
        body: {
          totp: { password, passcode: passcode.replaceAll(' ', '') },
        },
      }),
  });

const actions = (isOn: boolean): Action[] => [
  { label: 'Turn on one-time codes', role: 'reader', when: !isOn, run: openTurnOn },
  { label: 'Turn off one-time codes', role: 'reader', when: isOn, run: openTurnOff },
];

export const OneTimeCodes = (): Children =>
  card(
    'One-time codes',
    whenLoaded(
      useLive(async () => ({ isOn: await needsPasscode() })),
      ({ isOn }) => html`<div class="stack tight">
        <p>${isOn ? badge('On', 'good') : badge('Off')}</p>
        <p>With one-time codes (TOTP), a login takes your password and a code from an authenticator app.</p>
        <p class="hint">S3 keys and application credentials need no code.</p>
        <div class="buttons">${buttons(actions(isOn))}</div>
      </div>`,
    ),
  );
