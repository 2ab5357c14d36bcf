/**
 * @module
 * The limits of the service, which hold for all protocols together.
 */

import type { IngressConfig } from "../../actors/protocol/config.ts";

type ConfiguredOptions = Pick<
  IngressConfig,
  | "tokens"
  | "localTokenHash"
  | "stateAgeMsMax"
  | "hasProgram"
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
  /** For joining and removing a member when the request does not say. */
  readonly membershipTimeoutMs: number;
  /** Bytes of events that one watch's client has not taken: with more it is ended at the next command. */
  readonly watchBytesMax: number;
  /** The same, of all watches together. */
  readonly watchesBytesMax: number;
}

export interface ServiceOptions extends ConfiguredOptions, FixedOptions {
  readonly clusterId: string;
  readonly nodeId: string;
  readonly nodeToken?: string | undefined;
  readonly nodeTokenFile?: string | undefined;
}

export const serviceDefaults: FixedOptions = {
  membershipTimeoutMs: 30_000,
  watchBytesMax: 1024 * 1024,
  watchesBytesMax: 64 * 1024 * 1024,
};
