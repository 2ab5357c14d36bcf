/**
 * @module
 * The limits of the service, which hold for all protocols together.
 */

import type { IngressConfig } from "../../actors/protocol/config.ts";
import { type ServerClock, systemServerClock } from "../../base/async/server-clock.ts";

type ConfiguredOptions = Pick<
  IngressConfig,
  | "tokens"
  | "localTokenHash"
  | "stateAgeMsMax"
  | "hasProgram"
  | "auditPrefixes"
  | "cacheOrigins"
  | "programCaches"
  | "cacheConnectionsMax"
  | "keyBytesMax"
  | "valueBytesMax"
  | "connectionsMax"
  | "watchesMax"
  | "defaultTimeoutMs"
>;

interface FixedOptions {
  readonly clock: ServerClock;
  /** The default timeout of a membership change. */
  readonly membershipTimeoutMs: number;
  /** Maximum unsent bytes of one watch. Above it, the watch is ended before the next revision. */
  readonly watchBytesMax: number;
  /** Maximum unsent bytes of all watches together. The subscribers of channels have the same limit. */
  readonly watchesBytesMax: number;
  /** Maximum size of the keys and values that one query holds, counting 256 bytes more for each key. */
  readonly queryBytesMax: number;
}

export interface ServiceOptions extends ConfiguredOptions, FixedOptions {
  readonly clusterId: string;
  readonly nodeId: string;
  /** For the headers of backups. Undefined without a secret. */
  readonly caFingerprint?: string | undefined;
  /** Whether the port for clients listens outside loopback. Default: false. */
  readonly isExposed?: boolean;
  /** Maximum size of the deleted keys and returned items of one command. Undefined if the node has enough memory. */
  readonly commandMemoryMax?: number | undefined;
  readonly nodeToken?: string | undefined;
  readonly nodeTokenFile?: string | undefined;
}

export const serviceDefaults: FixedOptions = {
  clock: systemServerClock,
  membershipTimeoutMs: 30_000,
  watchBytesMax: 1024 * 1024,
  watchesBytesMax: 64 * 1024 * 1024,
  queryBytesMax: 256 * 1024 * 1024,
};
