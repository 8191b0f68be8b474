/** From a page to the scripts that a test runs, and from their output to what is wrong with the page. Pure. */
import { type Block, blocksIn, checksumOf, commandOf, isOutput, shownIn } from './blocks.ts';
import { shapeOf } from './shape.ts';

export interface Printed {
  readonly heading: string;
  readonly command: string;
  readonly output: string;
}

/** The line stays as it is, so that a test can put its own values into it. */
const marked = (heading: string, line: string): string => {
  const name = Buffer.from(JSON.stringify([heading, commandOf(line)])).toString('hex');
  return `{ echo '<output ${name}>'\n${line}\nended=$?; echo '</output>'; [ $ended = 0 ]; } 2>&1`;
};

export const scriptsOf = (markdown: string): { heading: string; commands: string }[] =>
  blocksIn(markdown).flatMap((block, at, all) => {
    const { heading, language, text, followsShell } = block;
    if (isOutput(block) && !followsShell)
      return {
        heading,
        commands: [...shownIn(block).keys()].map((line) => `${marked(heading, line)}\n`).join(''),
      };
    if (language !== 'sh') return [];
    const next = all[at + 1];
    const shown = next?.followsShell && isOutput(next) ? shownIn(next) : new Map();
    return {
      heading,
      commands: text.replace(/^.+/gm, (line) => (shown.has(commandOf(line)) ? marked(heading, line) : line)),
    };
  });

/** Adds each marked output to `printed`, and returns the text without the marks. */
export const takeOutputs = (text: string, printed: Printed[]): string =>
  text
    .replace(/<output (\w+)>\n(.*?)<\/output>\n?/gs, (_, name, output) => {
      const [heading, command] = JSON.parse(Buffer.from(name, 'hex').toString());
      printed.push({ heading, command, output });
      return output;
    })
    .trim();

export const outputsOf = (printed: readonly Printed[], { heading }: Block, command: string): string[] =>
  printed.flatMap((each) => (each.heading === heading && each.command === command ? each.output : []));

/** Several tests may run a block. The first that records it answers for it. */
export const blocksOfTest = (markdown: string, testFile: string, printed: readonly Printed[]): Block[] =>
  blocksIn(markdown)
    .filter(isOutput)
    .filter(({ recordedBy, heading }) =>
      recordedBy ? recordedBy === testFile : printed.some((each) => each.heading === heading),
    );

/** A command that has run several times fits if one of its outputs does. */
export const fits = (shown: string, outputs: readonly string[]): boolean =>
  outputs.some((output) => shapeOf(output) === shapeOf(shown));

export const faultsOf = (
  markdown: string,
  testFile: string,
  printed: readonly Printed[],
  heading?: string,
): string[] =>
  blocksOfTest(markdown, testFile, printed)
    .filter((block) => heading === undefined || block.heading === heading)
    .flatMap((block) =>
      [...shownIn(block)].flatMap(([command, shown]) => {
        const outputs = outputsOf(printed, block, command);
        if (fits(shown, outputs)) return [];
        const what = `"${command}" under "${block.heading}"`;
        return outputs.length === 0
          ? `${what} has not run.`
          : `${what} printed\n${outputs.at(-1)}but the page shows\n${shown}`;
      }),
    );

/** What can be seen without running anything. */
export const unrecordedIn = (markdown: string): string[] =>
  blocksIn(markdown).flatMap((block, at, all) => {
    const { heading, language, text, followsShell, checksum } = block;
    const what = `A block under "${heading}"`;
    if (!isOutput(block))
      return followsShell && /^(text)?$/.test(language) ? `${what} looks like output that was typed.` : [];
    if (checksum !== checksumOf(text)) return `${what} is not recorded, or was edited since.`;
    const commands = followsShell ? all[at - 1].text.split('\n').map(commandOf) : undefined;
    const stray = [...shownIn(block).keys()].find((command) => commands?.includes(command) === false);
    return stray ? `${what} shows "${stray}", which the shell block lacks.` : [];
  });
