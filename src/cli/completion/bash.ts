/**
 * @module
 * Completion for bash, 3.2 and later, without the package bash-completion.
 */

import type { CompletedCommand, CompletedOption } from "./command-tree.ts";

/** `-o default` falls back to file names where the script offers nothing. */
export function bashScript(commands: readonly CompletedCommand[]): string {
  const values = [...new Set(commands.flatMap(({ options }) => options.filter(({ takesValue }) => takesValue)))];
  const names = [...new Set(values.flatMap(({ long, short }) => (short === undefined ? [long] : [long, short])))];
  const paths = commands.map(({ path }) => path).filter((path) => path !== "");
  return `# Completion of balsa for bash. In ~/.bashrc: source <(balsa completion bash)
_balsa() {
  local current="\${COMP_WORDS[COMP_CWORD]}" previous="\${COMP_WORDS[COMP_CWORD - 1]}" path="" word at skip="" words=""
  # bash divides --name=value into three words.
  if [[ $current == "=" ]]; then current=""; elif [[ $previous == "=" ]]; then previous="\${COMP_WORDS[COMP_CWORD - 2]}"; fi
  for ((at = 1; at < COMP_CWORD; at++)); do
    word="\${COMP_WORDS[at]}"
    if [[ $word == "=" ]]; then continue; fi
    if [[ -n $skip ]]; then skip=""; continue; fi
    case "$word" in
      --)
        case "$path" in
          ${alternatives(commands.filter(({ runs }) => runs).map(({ path }) => path))})
            if ((at + 1 == COMP_CWORD)); then COMPREPLY=($(compgen -c -- "$current")); fi ;;
        esac
        return ;;
      ${names.join("|")}) skip=1 ;;
      -*) ;;
      *)
        case "\${path:+$path }$word" in
          ${alternatives(paths)}) path="\${path:+$path }$word" ;;
        esac ;;
    esac
  done
  if [[ -n $skip ]]; then
    case "$path $previous" in
${choiceCases(commands)}
    esac
    COMPREPLY=($(compgen -W "$words" -- "$current"))
    return
  fi
  case "$path" in
${commands.map(wordCase).join("\n")}
  esac
  COMPREPLY=($(compgen -W "$words" -- "$current"))
}
complete -o default -F _balsa balsa
`;
}

/** A pattern of `case`. */
export function alternatives(paths: readonly string[]): string {
  return paths.map((path) => `"${path}"`).join("|");
}

function choiceCases(commands: readonly CompletedCommand[]): string {
  const cases = commands.flatMap(({ path, options }) =>
    options.filter(({ choices }) => choices.length > 0).map((option) => choiceCase(path, option)),
  );
  return cases.join("\n");
}

function choiceCase(path: string, { long, short, choices }: CompletedOption): string {
  const names = short === undefined ? [long] : [long, short];
  return `      ${alternatives(names.map((name) => `${path} ${name}`))}) words="${choices.join(" ")}" ;;`;
}

/** Commands first; options once a dash is typed. */
function wordCase({ path, options, commands }: CompletedCommand): string {
  const flags = options.map(({ long }) => long).join(" ");
  const names = commands.map(({ name }) => name).join(" ");
  return `    "${path}") if [[ $current == -* ]]; then words="${flags}"; else words="${names}"; fi ;;`;
}
