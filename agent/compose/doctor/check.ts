/** One line of the report of `shoal doctor`. */
export interface Check {
  readonly name: string;
  /** `warn`: shoal runs, with a restriction. `fail`: something will not work. */
  readonly status: 'ok' | 'warn' | 'fail';
  readonly detail: string;
}

const withStatus =
  (status: Check['status']) =>
  (name: string, detail: string): Check => ({ name, status, detail });

export const ok = withStatus('ok');
export const warn = withStatus('warn');
export const fail = withStatus('fail');

export const checkTimeoutMs = 3_000;
