/** The result of a restore or a copy, and what a backup lacks. */
import { type CopyResult, resultOf, sectionsOf } from '../../../../proto/copy-result.ts';
import { type Children, html } from '../ui/html.ts';
import { banner, lines } from '../ui/parts.ts';
import { showSuccess } from '../ui/toast.ts';

const tones = { missing: 'bad', changed: 'neutral', access: 'warning' } as const;

export const resultBanners = (result: CopyResult | undefined): Children =>
  result &&
  sectionsOf(result).map(({ list, title, lines: texts }) =>
    banner(tones[list], html`<strong>${title}</strong><div class="long">${lines(texts)}</div>`),
  );

/** For a copy that has no page of its own. What there is to tell stays until the user closes it. */
export const showResult = (text: string, notes: readonly string[]): void =>
  showSuccess(text, notes.length > 0 && resultBanners(resultOf([{ notes }])));
