/**
 * @module
 * Decodes packed log entries into the state machine's input.
 */

import { encode } from "../../base/cbor/codec.ts";
import { assert, unreachable } from "../../base/errors/assert.ts";
import type { MachineEntry } from "../../kv/machine/machine.ts";
import { clusterVersionOf } from "../../raft/members/configuration.ts";
import { CommandLimitError, decodeCommand } from "../../storage/format/command.ts";
import { decodePacked, type EntryType, entryTypes } from "../../storage/format/entries.ts";
import type { Apply } from "../protocol/raft-store.ts";

/**
 * A command that exceeds a limit becomes a no-op, on every node alike, and `warn` is called. Throws
 * `CommandFormatError` for a command that this release does not understand: the node must stop. `clusterVersionBefore`
 * is the cluster version before the first entry.
 */
export function machineEntries(
  { firstIndex, entries, configurations }: Apply,
  clusterVersionBefore: number,
  warn: (message: string) => void,
): MachineEntry[] {
  let configured = 0;
  let clusterVersion = clusterVersionBefore;
  return decodePacked(entries).map(([term, time, code, payload], offset): MachineEntry => {
    const type = code as EntryType;
    switch (type) {
      case entryTypes.command:
        try {
          return { kind: "command", term, time, clusterVersion, command: decodeCommand(payload) };
        } catch (error) {
          if (!(error instanceof CommandLimitError)) throw error;
          warn(`log entry ${firstIndex + offset} is rejected and changes nothing (${error.message})`);
          return { kind: "noop", term, time };
        }
      case entryTypes.noop:
        return { kind: "noop", term, time };
      case entryTypes.configuration: {
        const configuration = configurations[configured++];
        assert(configuration !== undefined, "raft sends the configuration after each configuration entry");
        clusterVersion = clusterVersionOf(configuration);
        return { kind: "configuration", term, time, configuration: encode(configuration) };
      }
      default:
        return unreachable(type);
    }
  });
}
