/** The field for a one-time code. Apps show a code in two groups, so spaces are allowed. */
export const passcodeField = {
  name: 'passcode',
  label: 'One-time code',
  hint: 'The six digits that your authenticator app shows.',
  attributes: { autocomplete: 'one-time-code', inputmode: 'numeric' },
  errors: /one-time code/i,
  check: (value: string): string | false => !/^( *\d){6}$/.test(value) && 'Enter six digits.',
} as const;
