/**
 * Generates the shell scripts that `ecdsa-mpc completion` prints. A script first finds the command among the
 * words that the user has typed, ignoring options and their values. It then looks up the completions of that
 * command in tables that are part of the script. The scripts never run ecdsa-mpc.
 *
 * This folder implements shell completion for bash, zsh and fish.
 */
import type { Command } from 'commander';
import { allCompletionsOf, type CommandCompletions, type ValueCompletions } from './command-completions.js';

export const completionScript = (program: Command, shell: 'bash' | 'zsh' | 'fish'): string =>
  ({ bash, zsh, fish })[shell](allCompletionsOf(program));

/**
 * Generates the shell functions that are common to the bash and zsh scripts. `_ecdsa_mpc_table` takes a
 * command path, optionally followed by one option, such as `/sign --format`. It stores the possible next
 * words in these shell variables:
 *
 * - `names`: subcommands
 * - `flags`: flags
 * - `offers`: fixed values
 * - `paths`: `files`, `folders`, or nothing
 */
function tables(completions: readonly CommandCompletions[]): string {
  const set = ({ words, paths }: ValueCompletions): string => `offers='${words.join(' ')}' paths='${paths}'`;
  const namesOf = (all: readonly { readonly name: string }[]): string =>
    all.map(({ name }) => name).join(' ');
  const byValues = new Map<string, string[]>();
  for (const { path, flags } of completions)
    for (const { name, values } of flags)
      if (values !== undefined)
        byValues.set(set(values), [...(byValues.get(set(values)) ?? []), `'${path} ${name}'`]);
  const rows = [
    ...completions.map(
      ({ path, commands, flags, values }) =>
        `'${path}') names='${namesOf(commands)}' flags='${namesOf(flags)}' ${set(values)}`,
    ),
    ...Array.from(byValues, ([values, keys]) => `${keys.join(' | ')}) names='' flags='' ${values}`),
  ];
  return `_ecdsa_mpc_table() {
  case $1 in
${rows.map((row) => `    ${row} ;;`).join('\n')}
    *) return 1 ;;
  esac
}

# Looks up what may follow the words that are given.
_ecdsa_mpc_place() {
  local place='' option='' word
  for word in "$@"; do
    if [[ -n $option ]]; then [[ $word == '=' ]] || option=''
    elif [[ $word == -* ]]; then _ecdsa_mpc_table "$place $word" && option=" $word"
    elif _ecdsa_mpc_table "$place/$word"; then place=$place/$word
    fi
  done
  _ecdsa_mpc_table "$place$option"
}`;
}

const bash = (completions: readonly CommandCompletions[]): string => `# bash completion for ecdsa-mpc
${tables(completions)}

_ecdsa_mpc() {
  local names flags offers paths line head='' current=\${COMP_WORDS[COMP_CWORD]}
  [[ $current == '=' ]] && current=''
  _ecdsa_mpc_place "\${COMP_WORDS[@]:1:COMP_CWORD-1}"
  COMPREPLY=()
  if [[ $current == -* ]]; then names=$flags offers='' paths=''; fi
  if [[ -n $offers && $current == *,* ]]; then head=\${current%,*}, current=\${current##*,}; fi
  for line in $names $offers; do [[ $line == "$current"* ]] && COMPREPLY+=("$head$line"); done
  [[ -n $paths ]] || return 0
  compopt -o filenames 2>/dev/null
  current=\${current#[\\"\\']}
  while IFS= read -r line; do COMPREPLY+=("$line"); done < <(
    if [[ $paths == files ]]; then compgen -f -- "$current"; else compgen -d -- "$current"; fi
  )
}

complete -F _ecdsa_mpc ecdsa-mpc
`;

const zsh = (completions: readonly CommandCompletions[]): string => `#compdef ecdsa-mpc
${tables(completions)}

_ecdsa_mpc() {
  local names flags offers paths
  local -a before=("\${(@)words[2,CURRENT-1]}")
  if [[ $PREFIX == --*=* ]]; then
    before+=("\${PREFIX%%=*}")
    compset -P 1 '*='
  fi
  _ecdsa_mpc_place "\${before[@]}"
  if [[ $PREFIX == -* ]]; then names=$flags offers='' paths=''; fi
  [[ -n $offers ]] && compset -P '*,'
  compadd -- \${=names} \${=offers}
  case $paths in
    files) _files ;;
    folders) _files -/ ;;
  esac
  (( compstate[nmatches] > 0 ))
}

# As a file in fpath this script is the function itself.
if [[ $funcstack[1] == _ecdsa-mpc ]]; then _ecdsa_mpc "$@"; else compdef _ecdsa_mpc ecdsa-mpc; fi
`;

const fishText = (text: string): string => `'${text.replace(/['\\]/g, '\\$&')}'`;

function fishValues({ words, paths }: ValueCompletions): string {
  const offers = [...words, ...(paths === 'folders' ? ['(__fish_complete_directories)'] : [])];
  return `${paths === 'files' ? '-F' : '-f'}${offers.length === 0 ? '' : ` -a ${fishText(offers.join(' '))}`}`;
}

function fishLines({ path, commands, flags, values }: CommandCompletions): string[] {
  const begin = `complete -c ecdsa-mpc -n '__ecdsa_mpc_at "${path}"'`;
  return [
    ...commands.map(({ name, description }) => `${begin} -a ${name} -d ${fishText(description)}`),
    ...flags.map(
      ({ name, description, values: own }) =>
        `${begin} -l ${name.slice(2)}${own === undefined ? '' : ` -r ${fishValues(own)}`} -d ${fishText(description)}`,
    ),
    ...(values.words.length > 0 || values.paths !== '' ? [`${begin} ${fishValues(values)}`] : []),
  ];
}

function fish(completions: readonly CommandCompletions[]): string {
  const valued = completions.flatMap(({ flags }) =>
    flags.flatMap(({ name, values }) => (values ? [name] : [])),
  );
  return `# fish completion for ecdsa-mpc
function __ecdsa_mpc_at
    set -l place ''
    set -l is_value 0
    for word in (commandline -opc)[2..-1]
        if test $is_value = 1
            set is_value 0
        else if contains -- $word ${[...new Set(valued)].join(' ')}
            set is_value 1
        else if contains -- "$place/$word" ${completions
          .map(({ path }) => path)
          .join(' ')
          .trim()}
            set place "$place/$word"
        end
    end
    test "$place" = "$argv[1]"
end

complete -c ecdsa-mpc -e
complete -c ecdsa-mpc -f
${completions.flatMap(fishLines).join('\n')}
`;
}
