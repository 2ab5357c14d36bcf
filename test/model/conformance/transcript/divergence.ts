/**
 * @module
 * The places where the core deliberately differs from the transcripts. docs/architecture/raft.md gives the reasons.
 */

/** Thrown when a transcript reaches a divergence, after which its output cannot be compared. */
export class Divergence extends Error {
  constructor(reason: string) {
    super(reason);
    this.name = "Divergence";
  }
}

export const divergences = {
  unknownCommand: (command: string): Divergence => new Divergence(`the core has no \`${command}\``),
  option: (option: string): Divergence => new Divergence(`the core has no option \`${option}\``),
  refusal: (reason: string): Divergence => new Divergence(`a change that cannot be made is refused (${reason})`),
  leaving: (): Divergence =>
    new Divergence(
      "a leader that was removed waits for those that remain to know of it, then hands over to one of them",
    ),
};

/** Recorded, not thrown: the rest of the transcript can still be compared. */
export const sentBeforeWrite = "a message leaves when its term is durable; in the transcript it leaves before";

export const rejectedChange =
  "a refused change is reported to who asked; in the transcript an empty entry stands in its place";
