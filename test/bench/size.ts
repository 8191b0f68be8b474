/** `--tiny` shrinks every benchmark to a few seconds. It shows that they still run; its figures mean nothing. */
export const sized = <T>(full: T, tiny: T): T => (process.argv.includes('--tiny') ? tiny : full);
