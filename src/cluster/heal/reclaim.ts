/**
 * @module
 * How a node whose whole directory is lost takes its old place: only at the addresses that its cluster knows it at, so that
 * a mistyped `--id` gives up nobody else.
 */

import { type JoinRequest, join } from "../join/join.ts";
import { LostPlace, type Surroundings } from "./lost-place.ts";

/** As `join`; a refusal that is due to an earlier directory of this node ends once the cluster has given that one up. */
export async function joinOrReclaim(
  url: string,
  request: JoinRequest,
  clusterId: string,
  surroundings: Surroundings & { readonly signal: AbortSignal; readonly onLost: () => void },
): Promise<void> {
  const { calls, peers, say, signal, silenceMs } = surroundings;
  const ask = (): Promise<void> => join(calls, url, request, signal, (why) => say("info", `not joined yet: ${why}`));
  try {
    await ask();
  } catch (refusal) {
    const { id, httpAddr, raftAddr } = request;
    const place = new LostPlace({ nodeId: id, clusterId, incarnation: null }, [url, ...peers], surroundings);
    const known = await place.find();
    if (known?.httpAddr !== httpAddr || known.raftAddr !== raftAddr) throw refusal;
    say("warn", `${id} is a member of this cluster with another directory, which seems to be lost`);
    surroundings.onLost();
    await place.giveUp((await place.awaitConsent(null, silenceMs)).url);
    await ask();
  }
}
