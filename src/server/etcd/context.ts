/**
 * @module
 * What all handlers of etcd's API share.
 */

import type { Service } from "../service/service.ts";
import type { Encodable } from "./schema/types.ts";

export interface EtcdOptions {
  readonly keyBytesMax: number;
  /** The largest request message that may write. */
  readonly requestBytesMax: number;
}

export interface EtcdContext {
  readonly service: Service;
  readonly options: EtcdOptions;
  header(revision: number): Encodable<"ResponseHeader">;
}
