/** `npm run docs:record`: writes the output that the slow tests have kept into the manual. */
import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkout, checksumOf, outputBlock, readPage, shownIn } from './blocks.ts';
import { blocksOfTest, fits, outputsOf, type Printed } from './scripts.ts';
import { stabilised } from './shape.ts';

export const keptRuns = join(checkout, '.cache/manual-output');

/** A block that still fits stays as it is, and so does one whose commands have not all run. */
export const recorded = (markdown: string, testFile: string, printed: readonly Printed[]): string =>
  blocksOfTest(markdown, testFile, printed).reduceRight((text, block) => {
    const runs = [...shownIn(block)].map(([command, shown]) => ({
      command,
      shown,
      outputs: outputsOf(printed, block, command),
    }));
    const isCurrent =
      block.checksum === checksumOf(block.text) && runs.every(({ shown, outputs }) => fits(shown, outputs));
    if (isCurrent || runs.some(({ outputs }) => outputs.length === 0)) return text;
    const shown = new Map(
      runs.map(({ command, outputs }) => [
        command,
        stabilised(outputs.at(-1), printed.map(({ output }) => output).join('')),
      ]),
    );
    return text.slice(0, block.start) + outputBlock(testFile, shown) + text.slice(block.end);
  }, markdown);

if (import.meta.main) {
  const files = globSync(join(keptRuns, '*.json')).sort();
  if (files.length === 0) throw new Error('No output is kept. First run the test that follows the page.');
  for (const file of files) {
    const { testFile, page, printed } = JSON.parse(readFileSync(file, 'utf8'));
    const before = readPage(page);
    const after = recorded(before, testFile, printed);
    if (after !== before) writeFileSync(join(checkout, page), after);
    console.log(`${page}: ${after === before ? 'unchanged' : 'recorded'} by ${testFile}`);
    // It must not undo a later recording.
    rmSync(file);
  }
}
