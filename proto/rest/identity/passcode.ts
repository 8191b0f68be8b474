/** How a login is refused after a right password, so that the CLI and the panel know to ask for a one-time code. */
export const passcodeNeeded = 'This user must also give a one-time code (the method totp).';
export const passcodeWrong = 'The one-time code is wrong or has expired.';
