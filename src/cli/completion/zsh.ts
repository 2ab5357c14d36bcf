/**
 * @module
 * Completion for zsh, with descriptions.
 */

import { alternatives } from "./bash.ts";
import type { CompletedCommand, CompletedOption } from "./command-tree.ts";

export function zshScript(commands: readonly CompletedCommand[]): string {
  const valued = commands.flatMap(({ options }) => options.filter(({ takesValue }) => takesValue));
  const names = [...new Set(valued.flatMap(({ long, short }) => (short === undefined ? [long] : [long, short])))];
  const paths = commands.map(({ path }) => path).filter((path) => path !== "");
  return `#compdef balsa
# Completion of balsa for zsh. In ~/.zshrc, after compinit: source <(balsa completion zsh)
_balsa() {
  local commandpath="" word skip="" previous="\${words[CURRENT - 1]}"
  local -i at
  local -a found
  for ((at = 2; at < CURRENT; at++)); do
    word="\${words[at]}"
    if [[ -n $skip ]]; then skip=""; continue; fi
    case "$word" in
      --)
        case "$commandpath" in
          ${alternatives(commands.filter(({ runs }) => runs).map(({ path }) => path))})
            words=("\${(@)words[at + 1, -1]}")
            ((CURRENT -= at))
            _normal ;;
        esac
        return ;;
      ${names.join("|")}) skip=1 ;;
      -*) ;;
      *)
        case "\${commandpath:+$commandpath }$word" in
          ${alternatives(paths)}) commandpath="\${commandpath:+$commandpath }$word" ;;
        esac ;;
    esac
  done
  if [[ -z $skip && $PREFIX == --*=* ]]; then
    previous="\${PREFIX%%=*}"
    compset -P 1 '*='
    skip=1
  fi
  if [[ -n $skip ]]; then
    case "$commandpath $previous" in
${commands.flatMap(({ path, options }) => options.flatMap((option) => valueCase(path, option))).join("\n")}
    esac
    return
  fi
  case "$commandpath" in
${commands.map(wordCase).join("\n")}
  esac
}
if [[ $funcstack[1] == _balsa ]]; then _balsa "$@"; else compdef _balsa balsa; fi
`;
}

function valueCase(path: string, { long, short, choices, isPath }: CompletedOption): readonly string[] {
  if (choices.length === 0 && !isPath) return [];
  const names = (short === undefined ? [long] : [long, short]).map((name) => `${path} ${name}`);
  return [`      ${alternatives(names)}) ${isPath ? "_files" : `compadd -- ${choices.join(" ")}`} ;;`];
}

function wordCase({ path, options, commands }: CompletedCommand): string {
  const flags = options.map(({ long, description }) => quoted(`${long}:${description}`));
  const names = commands.map(({ name, description }) => quoted(description === "" ? name : `${name}:${description}`));
  const otherwise = names.length === 0 ? "_files" : `found=(${names.join(" ")}); _describe command found`;
  return `    "${path}")
      if [[ $PREFIX == -* ]]; then
        found=(${flags.join(" ")})
        _describe -o option found
      else
        ${otherwise}
      fi ;;`;
}

function quoted(text: string): string {
  return `'${text.replaceAll("'", "'\\''")}'`;
}
