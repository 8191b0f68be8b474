/**
 * Completion scripts. All three work alike. One generated function maps a key to the words to offer, or fails for an
 * unknown key; the word `<file>` stands for file names. A fixed part follows the typed words to find the key.
 *
 *   shoal server            its commands, or the arguments of a verb
 *   shoal server -          its options
 *   shoal server --output   the values of that option
 */
import type { Place, Value, Word } from './tree.ts';

const wordsOf = (value: Value): Word[] =>
  (value === 'file' ? ['<file>'] : value).map((text) => ({ text, description: '' }));

/** One case for each distinct list of words, with all the keys that lead to it. */
const cases = (
  places: readonly Place[],
  word: (word: Word) => string,
  line: (keys: string[], words: string) => string,
): string => {
  const entries = places.flatMap(({ path, commands, options, operand, values }) => [
    { key: path, words: [...commands, ...wordsOf(operand)] },
    { key: `${path} -`, words: options },
    ...values.map(([flag, value]) => ({ key: `${path} ${flag}`, words: wordsOf(value) })),
  ]);
  const groups = Map.groupBy(entries, ({ words }) => words.map(word).join(' '));
  return [...groups]
    .map(([words, same]) =>
      line(
        same.map(({ key }) => `'${key}'`),
        words,
      ),
    )
    .join('\n');
};

const quote = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`;

/** For bash and zsh. `_shoal_offer` takes the word under the cursor, then the words before it, and sets `offer`. */
const offerFunctions = (places: readonly Place[], word: (word: Word) => string): string => `_shoal_words() {
  case $1 in
${cases(places, word, (keys, words) => `    ${keys.join('|')}) offer=(${words}) ;;`)}
    *) return 1 ;;
  esac
}

_shoal_offer() {
  local current=$1 at=shoal flag= word
  shift
  for word in "$@"; do
    if [[ $word == = ]]; then continue
    elif [[ -n $flag ]]; then flag=
    elif [[ $word == -- ]]; then offer=(); return
    elif ! _shoal_words "$at $word" || [[ $word == - ]]; then continue
    elif [[ $word == -* ]]; then flag=$word
    else at="$at $word"
    fi
  done
  [[ -z $flag && $current == -* ]] && flag=-
  _shoal_words "$at\${flag:+ $flag}"
}`;

const bash = (places: readonly Place[]): string => `# Completion of shoal for bash
${offerFunctions(places, ({ text }) => quote(text))}

_shoal() {
  local offer current=\${COMP_WORDS[COMP_CWORD]}
  [[ $current == = ]] && current=
  _shoal_offer "$current" "\${COMP_WORDS[@]:1:COMP_CWORD-1}"
  COMPREPLY=()
  if [[ \${offer[0]-} == '<file>' ]]; then compopt -o default 2>/dev/null
  else COMPREPLY=($(compgen -W "\${offer[*]-}" -- "$current"))
  fi
  return 0
}
complete -F _shoal shoal
`;

const zsh = (places: readonly Place[]): string => `#compdef shoal
${offerFunctions(places, ({ text, description }) => quote(description ? `${text}:${description}` : text))}

_shoal() {
  local -a offer before=("\${(@)words[2,CURRENT-1]}")
  if [[ $PREFIX == --*=* ]]; then before+=("\${PREFIX%%=*}"); compset -P 1 '*='; fi
  _shoal_offer "$PREFIX" "\${before[@]}"
  if [[ $offer[1] == '<file>' ]]; then _files; else _describe shoal offer; fi
}

# Loaded from fpath, this file is the body of _shoal. Sourced, it registers that function.
if [[ $funcstack[1] == _shoal ]]; then _shoal "$@"; else compdef _shoal shoal; fi
`;

const fishWord = ({ text, description }: Word): string =>
  `'${`${text}\t${description}`.trim().replace(/['\\]/g, '\\$&')}'`;

const fish = (places: readonly Place[]): string => `# Completion of shoal for fish
function __shoal_words
  switch $argv[1]
${cases(places, fishWord, (keys, words) => `    case ${keys.join(' ')}\n      printf '%s\\n' ${words}`)}
    case '*'
      return 1
  end
end

function __shoal_offer
  set -l current (commandline -ct)
  set -l at shoal
  set -l flag
  set -l start ''
  for word in (commandline -opc)[2..]
    if set -q flag[1]
      set flag
    else if test "$word" = --
      return
    else if test "$word" = -; or not __shoal_words "$at $word" >/dev/null
      continue
    else if string match -q -- '-*' $word
      set flag $word
    else
      set at "$at $word"
    end
  end
  if set -l parts (string match -r -- '^(--[^=]+)=(.*)' $current)
    set flag $parts[2]
    set start "$flag="
    set current $parts[3]
  else if not set -q flag[1]; and string match -q -- '-*' $current
    set flag -
  end
  set -l offer (__shoal_words (string join ' ' -- $at $flag))
  test "$offer" = '<file>'; and set offer (__fish_complete_path $current)
  printf '%s\\n' $start$offer
end

complete -c shoal -f -a '(__shoal_offer)'
`;

export const scripts = { bash, zsh, fish };
