/**
 * @module
 * Members that lag: what piles up at them stays within its bound, and they catch up with the log, not by one snapshot after
 * the other.
 */

import type { RaftActorEffects } from "../../../../src/actors/raft/input.ts";
import { appliableIndex } from "../../../../src/raft/log/log.ts";
import { bytesBetween } from "../../../../src/raft/log/log-weight.ts";
import type { RaftState } from "../../../../src/raft/state.ts";
import type { SimulatedProcess } from "../node/process.ts";
import type { World } from "../world.ts";
import type { Ledger } from "./ledger.ts";

/** What leaders keep is weighed roughly, as if the entries of a short log were all of one size. */
const roughly = 4;

/** So often may entries from one index on go to a member within that time: connections end, and answers are lost. */
const repeatsMax = 10;
const repeatsUs = 100_000;

interface Repeats {
  readonly count: number;
  /** By that member, before the first of them. */
  readonly rejections: number;
}

interface SentSnapshot {
  readonly term: number;
  readonly lastIncludedIndex: number;
}

export class LagWatch {
  readonly #world: World;
  readonly #ledger: Ledger;
  /** Where the log of each process ended at first: its state may have been set back further than others allow. */
  readonly #begunWith = new Map<SimulatedProcess, number>();
  /** Bytes that each process held and could not apply yet, when it was last within its bound. */
  readonly #uncommitted = new Map<SimulatedProcess, number>();
  /** What each process took its log to weigh at first: the size of its files, with all that they hold besides entries. */
  readonly #bytesAtStart = new Map<SimulatedProcess, number>();
  /** The last term in which each process led. */
  readonly #ledTerm = new Map<SimulatedProcess, number>();
  /** The last one that each leader sent to each member. */
  readonly #sent = new Map<SimulatedProcess, Map<string, SentSnapshot>>();

  /** How often each leader has sent entries since then, by member and first index. */
  readonly #appends = new Map<SimulatedProcess, { readonly sinceUs: number; readonly counts: Map<string, Repeats> }>();

  constructor(world: World, ledger: Ledger) {
    this.#world = world;
    this.#ledger = ledger;
  }

  after(process: SimulatedProcess, core: RaftState, effects: RaftActorEffects): void {
    if (!this.#bytesAtStart.has(process)) this.#bytesAtStart.set(process, core.log.weight.at(-1)?.bytes ?? 0);
    if (core.role !== "leader") return this.#checkUnapplied(process, core);
    this.#ledTerm.set(process, core.currentTerm);
    this.#checkSnapshots(process, core, effects);
    this.#checkAppends(process, effects);
  }

  /**
   * What a member has, or does not take, is not sent again and again. Where the network drops or reorders single frames,
   * each rejection allows two more: the leader probes, and then goes on, from what was acknowledged. That stands still while
   * the member's state lags.
   */
  #checkAppends(process: SimulatedProcess, { toPeers }: RaftActorEffects): void {
    const { now, swarm } = this.#world;
    const perRejection = swarm.faults.has("drop") || swarm.faults.has("reorder") ? 2 : 0;
    const known = this.#appends.get(process);
    const { sinceUs, counts } =
      known !== undefined && now - known.sinceUs < repeatsUs
        ? known
        : { sinceUs: now, counts: new Map<string, Repeats>() };
    this.#appends.set(process, { sinceUs, counts });
    for (const { message } of toPeers) {
      if (message.kind !== "appendEntriesRequest" || message.entries.length === 0) continue;
      const from = `${message.to} the entries from ${message.prevLogIndex + 1} on`;
      const rejections = this.#world.rejections.get(`${process.id}>${message.to}`) ?? 0;
      const before = counts.get(from) ?? { count: 0, rejections };
      const count = before.count + 1;
      counts.set(from, { count, rejections: before.rejections });
      this.#world.check(
        count <= repeatsMax + perRejection * (rejections - before.rejections),
        "Members catch up with the log",
        () => {
          return `${process.id} sends ${from} ${count} times in ${repeatsUs} µs`;
        },
      );
    }
  }

  /**
   * Of a follower: more than the bound comes only with what was on its way, or in its log and not committed yet. Entries of
   * earlier terms do not count. All of them are committed at once, with the first of the present one.
   * Nor do those that it appended as the leader of this term: a leader's bound is `uncommittedBytesMax`.
   */
  #checkUnapplied(process: SimulatedProcess, { currentTerm, log, options }: RaftState): void {
    const begunWith = this.#begunWith.get(process) ?? log.lastIndex;
    this.#begunWith.set(process, begunWith);
    if (this.#ledTerm.get(process) === currentTerm) return;
    const run = log.runs.at(-1);
    const ofTerm = run?.term === currentTerm ? run.firstIndex : log.lastIndex;
    const from = Math.max(log.appliedIndex, begunWith, ofTerm);
    const unapplied = bytesBetween(log.weight, from, appliableIndex(log));
    const windowBytes = (options.inflightMessagesMax + 1) * (options.appendBytesMax + this.#ledger.largestEntryBytes);
    if (unapplied > options.unappliedBytesMax) this.#world.coverage.sometimes("a state lagged behind its log");
    else this.#uncommitted.set(process, bytesBetween(log.weight, Math.max(from, appliableIndex(log)), log.lastIndex));
    const underWay = 2 * windowBytes + (this.#uncommitted.get(process) ?? 0);
    this.#world.check(unapplied <= options.unappliedBytesMax + underWay, "Bounds are kept", () => {
      return `${process.id} has ${Math.round(unapplied)} committed bytes that its state lacks`;
    });
  }

  /**
   * A member may crash with a snapshot installed and not acknowledged. Its leader takes the transfer for a failed one then, and
   * cannot know for whom to keep the log. Nor can it if it counts a member anew, and an old answer of that one is replayed.
   */
  #forgetFailed(process: SimulatedProcess, { progress }: RaftState): void {
    const sent = this.#sent.get(process);
    for (const { id, kind, installing, matchIndex, nextIndex } of sent === undefined ? [] : progress) {
      const lastIncludedIndex = sent?.get(id)?.lastIncludedIndex ?? 0;
      const mayHearOld = matchIndex === 0 && this.#world.swarm.faults.has("replay");
      const isBegunAnew = kind === "probe" && !installing && (nextIndex === matchIndex + 1 || mayHearOld);
      if (isBegunAnew && matchIndex < lastIncludedIndex) sent?.delete(id);
    }
  }

  /** No log is kept for a member that was removed, even if it is added again later. */
  #forgetRemoved(process: SimulatedProcess, { progress }: RaftState): void {
    const sent = this.#sent.get(process);
    for (const member of sent?.keys() ?? []) if (!progress.some(({ id }) => id === member)) sent?.delete(member);
  }

  /** Who has got a snapshot goes on with the log, as far as that is kept for it. */
  #checkSnapshots(process: SimulatedProcess, core: RaftState, { sendSnapshots }: RaftActorEffects): void {
    // Where room is scarce, nothing is kept.
    if (core.room !== "ample") this.#sent.delete(process);
    this.#forgetFailed(process, core);
    this.#forgetRemoved(process, core);
    if (sendSnapshots.length === 0) return;
    const { currentTerm: term, options, progress } = core;
    const sent = this.#sent.get(process) ?? new Map<string, SentSnapshot>();
    this.#sent.set(process, sent);
    for (const { to, snapshot } of sendSnapshots) {
      const { lastIncludedIndex } = snapshot;
      const before = sent.get(to);
      sent.set(to, { term, lastIncludedIndex });
      const matchIndex = progress.find(({ id }) => id === to)?.matchIndex ?? 0;
      if (before?.term !== term || matchIndex < before.lastIncludedIndex) continue;
      const missing = this.#ledger.bytesBetween(matchIndex, lastIncludedIndex);
      const weighedMax = roughly * missing + (this.#bytesAtStart.get(process) ?? 0);
      this.#world.check(weighedMax > options.laggardBytesMax, "Members catch up with the log", () => {
        return `${process.id} sends ${to} the snapshot up to ${lastIncludedIndex} after that up to ${before.lastIncludedIndex}, for ${missing} bytes`;
      });
    }
  }
}
