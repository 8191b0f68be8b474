/** The code blocks of the manual. A `console` block shows commands, each after `$ `, with their recorded output. */
import { hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

export const checkout = join(import.meta.dirname, '../..');

export const readPage = (page: string): string => readFileSync(join(checkout, page), 'utf8');

export interface Block {
  /** The nearest one above, of any level. */
  readonly heading: string;
  readonly language: string;
  readonly text: string;
  /** Where it stands in the page, with its stamp. */
  readonly start: number;
  readonly end: number;
  /** Whether nothing stands between it and a shell block before it. */
  readonly followsShell: boolean;
  readonly recordedBy: string | undefined;
  readonly checksum: string | undefined;
}

const headingOrBlock =
  /^#+ (?<title>[^\n]*)|^(?:<!-- Recorded by (?<recordedBy>\S+), (?<checksum>\w+)\. Do not edit\. -->\n)? *```(?<language>\w*)[^\n]*\n(?<text>.*?)^ *```$/gms;

export const blocksIn = (markdown: string): Block[] => {
  const blocks: Block[] = [];
  let heading = '';
  for (const { 0: all, index: start, groups } of markdown.matchAll(headingOrBlock)) {
    const { title, language, text, recordedBy, checksum } = groups;
    heading = title ?? heading;
    if (title !== undefined) continue;
    const before = blocks.at(-1);
    const followsShell = before?.language === 'sh' && markdown.slice(before.end, start).trim() === '';
    blocks.push({
      heading,
      language,
      text,
      start,
      end: start + all.length,
      followsShell,
      recordedBy,
      checksum,
    });
  }
  return blocks;
};

export const textsOf = (page: string, language: string): string[] =>
  blocksIn(readPage(page)).flatMap((block) => (block.language === language ? block.text : []));

export const isOutput = ({ language }: Block): boolean => language === 'console';

/** The output of each command of a `console` block. */
export const shownIn = ({ text }: Block): Map<string, string> =>
  new Map(
    [...text.matchAll(/^\$ (.*)\n((?:(?!\$ ).*\n)*)/gm)].map(([, command, output]) => [command, output]),
  );

/** A line of a shell block, without its comment. */
export const commandOf = (line: string): string => line.replace(/ +# .*/, '');

export const checksumOf = (text: string): string => hash('sha256', text).slice(0, 6);

export const outputBlock = (testFile: string, shown: ReadonlyMap<string, string>): string => {
  const text = [...shown].map(([command, output]) => `$ ${command}\n${output}`).join('');
  return `<!-- Recorded by ${testFile}, ${checksumOf(text)}. Do not edit. -->\n\`\`\`console\n${text}\`\`\``;
};
