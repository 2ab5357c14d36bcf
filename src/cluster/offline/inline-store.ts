/**
 * @module
 * Runs the store actor on the calling thread, for commands that apply the entire log of a stopped node.
 */

import { MessageChannel } from "node:worker_threads";
import type { StoreConfig } from "../../actors/protocol/config.ts";
import type { RaftToStore, StoreOpened, StoreToRaft } from "../../actors/protocol/raft-store.ts";
import type { IngressToStore, StoreToIngress } from "../../actors/protocol/store-ingress.ts";
import { Edge } from "../../actors/runtime/channel.ts";
import type { ActorContext } from "../../actors/runtime/context.ts";
import { Board, createBoardMemory } from "../../actors/runtime/shared-counters.ts";
import { startStore } from "../../actors/store/start.ts";
import type { StateMoment } from "../../kv/state-view.ts";
import { LevelStateView } from "../../storage/state/level-state-view.ts";
import { Keepers } from "../host/level-handles.ts";
import { threadEntry } from "../package-files.ts";
import { Conversation } from "./conversation.ts";

export interface StoreHere extends Pick<Conversation<StoreToRaft, RaftToStore>, "request"> {
  readonly opened: StoreOpened;
  /** Runs `work` with a read view of the current state. */
  withMoment<Result>(work: (moment: StateMoment) => Promise<Result>): Promise<Result>;
}

/** Opens the state, runs `work`, and closes the state. Propagates errors from opening it. */
export async function withStoreHere<Result>(
  config: Omit<StoreConfig, "jobEntry">,
  work: (store: StoreHere) => Promise<Result>,
): Promise<Result> {
  const board = new Board(createBoardMemory());
  const [toRaft, toIngress] = [new MessageChannel(), new MessageChannel()];
  const raft = new Conversation<StoreToRaft, RaftToStore>(
    new Edge(toRaft.port1, board, { own: "raft", peer: "store" }),
  );
  const ingressEdge = new Edge<StoreToIngress, IngressToStore>(toIngress.port1, board, {
    own: "ingress",
    peer: "store",
  });
  const ingress = new Conversation(ingressEdge);
  // The path comes on another channel than the responses to raft, so it may arrive after them.
  const nextStatePath = async (): Promise<string> => {
    const { generation, path } = await ingress.next("generationReady");
    ingressEdge.send([{ kind: "generationEntered", generation }]);
    return path;
  };
  let statePath = nextStatePath();
  const ask: StoreHere["ask"] = async (kind, messages) => {
    await statePath;
    if (kind === "snapshotInstalled") statePath = nextStatePath();
    return await raft.ask(kind, messages);
  };
  const keepers = new Keepers();
  const context: ActorContext<StoreConfig> = {
    name: "store",
    config: { ...config, jobEntry: threadEntry("job").href },
    board,
    edge: (peer) => new Edge((peer === "raft" ? toRaft : toIngress).port2, board, { own: "store", peer }),
    supervisor: {
      keep: (path) => keepers.keep(path),
      release: (path) => keepers.release(path),
      listening: () => undefined,
      log: () => undefined,
    },
    fail: (cause) => raft.fail(cause),
  };
  const withMoment: StoreHere["withMoment"] = async (read) => {
    const view = await LevelStateView.open(await statePath, board);
    const moment = view.moment();
    try {
      return await read(moment);
    } finally {
      await moment.close();
      await view.close();
    }
  };
  try {
    const opening = raft.next("opened");
    const store = await startStore(context);
    try {
      return await work({ opened: await opening, ask, withMoment });
    } finally {
      await store.stop();
    }
  } finally {
    raft.close();
    ingress.close();
    await keepers.releaseAll();
  }
}
