/**
 * @module
 * Completion for fish, 3.0 and later, with descriptions.
 */

import type { CompletedCommand, CompletedOption } from "./command-tree.ts";

export function fishScript(commands: readonly CompletedCommand[]): string {
  const valued = commands.flatMap(({ options }) => options.filter(({ takesValue }) => takesValue));
  const names = [...new Set(valued.flatMap(({ long, short }) => (short === undefined ? [long] : [long, short])))];
  const paths = commands.map(({ path }) => path).filter((path) => path !== "");
  const running = commands.filter(({ runs }) => runs).map(({ path }) => path);
  return `# Completion of balsa for fish. Once: balsa completion fish > ~/.config/fish/completions/balsa.fish
# Prints the command that has been typed so far, and -- once a command to run follows.
function __balsa_path
    set -l path
    set -l skip
    for word in (commandline -opc)[2..-1]
        if set -q skip[1]
            set -e skip
            set -l skip
            continue
        end
        if test "$word" = --
            set path $path --
            break
        end
        switch $word
            case ${names.join(" ")}
                set skip yes
            case '-*'
            case '*'
                if contains -- "$path $word" ${[...paths].map((path) => quoted(path.includes(" ") ? path : ` ${path}`)).join(" ")}
                    set path $path $word
                end
        end
    end
    string join ' ' -- $path
end
function __balsa_at
    set -l path (__balsa_path)
    test "$path" = "$argv"
end
# What completes the command after --, as if it stood alone.
function __balsa_command
    set -l words (commandline -opc)
    set -l at (contains -i -- -- $words)
    complete -C (string join ' ' -- (string escape -- $words[(math $at + 1)..-1]) (commandline -ct))
end
complete -c balsa -e
complete -c balsa -f
${running.map((path) => `complete -c balsa -n ${quoted(`__balsa_at ${path} --`)} -a '(__balsa_command)'`).join("\n")}
${commands.flatMap(linesOf).join("\n")}
`;
}

function linesOf({ path, options, commands, takesPath }: CompletedCommand): readonly string[] {
  const where = `complete -c balsa -n ${quoted(`__balsa_at ${path}`.trim())}`;
  return [
    ...commands.map(({ name, description }) => `${where} -a ${name} -d ${quoted(description)}`),
    ...(takesPath ? [`${where} -F`] : []),
    ...options.map((option) => `${where} ${flagsOf(option)} -d ${quoted(option.description)}`),
  ];
}

function flagsOf({ long, short, takesValue, choices, isPath }: CompletedOption): string {
  const flags = [`-l ${long.slice(2)}`];
  if (short !== undefined) flags.push(`-s ${short.slice(1)}`);
  if (isPath) flags.push("-r -F");
  else if (takesValue) flags.push("-x");
  if (choices.length > 0) flags.push(`-a ${quoted(choices.join(" "))}`);
  return flags.join(" ");
}

function quoted(text: string): string {
  return `'${text.replaceAll("\\", "\\\\").replaceAll("'", "\\'")}'`;
}
