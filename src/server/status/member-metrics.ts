/**
 * @module
 * The metrics of each member. Only the leader has samples of alarms and lag.
 */

import { type MemberHealth, memberFaults, type RoundTrip } from "../../actors/protocol/ingress-raft.ts";
import type { Family } from "./family.ts";

export function memberFamilies(members: () => readonly MemberHealth[]): Family[] {
  const lag = (name: string, help: string, field: "lagEntries" | "lagBytes"): Family => ({
    name,
    help,
    type: "gauge",
    collect: () => members().map((member) => ({ labels: { member: member.id }, value: member[field] })),
  });
  return [
    {
      name: "balsa_voter_alarm",
      help: "1 while this leader has an alarm of that kind for the voter",
      type: "gauge",
      collect: () =>
        members()
          .filter(({ isVoter }) => isVoter)
          .flatMap(({ id, fault }) =>
            memberFaults.map((kind) => ({
              labels: { member: id, kind: `voter-${kind}` },
              value: kind === fault ? 1 : 0,
            })),
          ),
    },
    lag("balsa_member_lag_entries", "Entries that this leader has applied and the member has not", "lagEntries"),
    lag("balsa_member_lag_bytes", "Bytes of those entries, as far as this leader's log holds them", "lagBytes"),
  ];
}

export function roundTripFamily(roundTrips: () => readonly RoundTrip[]): Family {
  return {
    name: "balsa_peer_round_trip_seconds",
    help: "How long the last ping to a connected peer took, or how long an outstanding one has taken",
    type: "gauge",
    collect: () => roundTrips().map(({ peer, ms }) => ({ labels: { peer }, value: ms / 1_000 })),
  };
}
