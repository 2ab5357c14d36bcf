/**
 * @module
 * The settings and the embedded node of the soak's apps.
 */

import { type AutoInstance, auto } from "../../../src/index.ts";
import { cacheGroup } from "./workload.ts";

export interface AppSettings {
  readonly address: string;
  readonly data: string;
  /** Between two samples of the heaps. */
  readonly rounds: number;
  /** How long native memory is observed. */
  readonly seconds: number;
}

export function readSettings(): AppSettings {
  return JSON.parse(process.env["APP_SETTINGS"] ?? "") as AppSettings;
}

/** The apps also have plain clients. With the default limits, history and log would grow for much longer than the run. */
export function startInstance({ address, data }: AppSettings): Promise<AutoInstance> {
  const limits = { historyBytesMax: 2 * 2 ** 20, snapshotLogBytes: 8 * 2 ** 20 };
  const caches = { [cacheGroup]: (key: string) => key };
  return auto({ name: "soak", peers: [address], http: address, expect: 1, tokens: "off", data, caches, ...limits });
}
