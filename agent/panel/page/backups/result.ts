/** The result of a restore or a copy, and what a backup lacks. */
import { type CopyResult, sectionsOf } from '../../../../proto/copy-result.ts';
import { type Children, html } from '../ui/html.ts';
import { banner, lines } from '../ui/parts.ts';

const tones = { missing: 'bad', changed: 'neutral', access: 'warning' } as const;

export const resultBanners = (result: CopyResult | undefined): Children =>
  result &&
  sectionsOf(result).map(({ list, title, lines: texts }) =>
    banner(tones[list], html`<strong>${title}</strong><div class="long">${lines(texts)}</div>`),
  );
