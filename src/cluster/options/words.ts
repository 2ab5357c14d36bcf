/**
 * @module
 * How a message names what its reader is to write: a program sets options, an operator gives flags.
 */

export interface Words {
  readonly bootstrap: string;
  readonly join: (url: string) => string;
}

export const programWords: Words = {
  bootstrap: 'begin: { kind: "bootstrap" }',
  join: (url) => `begin: { kind: "join", url: "${url}", learner: false }`,
};

export const flagWords: Words = {
  bootstrap: "--bootstrap",
  join: (url) => `--join ${url}`,
};
