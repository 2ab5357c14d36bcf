/**
 * @module
 * The work of the thread that uploads change files while the process exits (`exit-shipping.ts`).
 */

import { on } from "node:events";
import type { MessagePort } from "node:worker_threads";
import { messageOf } from "../../base/errors/caught.ts";
import { fetchHeader, type Parcel, shipChanges } from "../backups/changes/transfer.ts";
import { Uploads } from "../backups/changes/uploads.ts";
import { directoryOf, openDestination } from "../backups/destination.ts";
import type { BucketCopy } from "../backups/s3/copy.ts";
import type { BackupsInput, ShipResult, StoreEffect } from "../backups/state.ts";
import type { Series } from "../decide/backup-name.ts";
import { fromPortable } from "./portable.ts";

export interface UploadsPlan {
  readonly destination: string | BucketCopy;
  readonly series: Series;
  readonly tokens: boolean;
  /** Delivers each `UploadRequest`, and takes its result as a `BackupsInput`. */
  readonly port: MessagePort;
}

export type UploadRequest = Parcel | Extract<StoreEffect, { kind: "readHeader" }>;

/** Runs until the process ends. */
export async function runUploads(plan: UploadsPlan): Promise<void> {
  const { destination, series, tokens, port } = fromPortable(plan);
  const store = openDestination(destination);
  const uploads = new Uploads(directoryOf(destination) !== null);
  const { signal } = new AbortController();
  const perform = async (request: UploadRequest): Promise<BackupsInput> => {
    if (request.kind === "readHeader") {
      const header = await fetchHeader(store, request.name, signal).catch(() => null);
      return { kind: "headerRead", name: request.name, revision: header?.revision ?? null };
    }
    const source = { readChanges: async () => request.changes };
    const result = await shipChanges(source, store, { ...request, series, tokens, uploads }, signal).catch(
      (cause: unknown): ShipResult => ({ kind: "failed", failure: messageOf(cause) }),
    );
    return { kind: "shipped", id: request.id, result };
  };
  for await (const [request] of on(port, "message"))
    void perform(request as UploadRequest).then((input) => port.postMessage(input));
}
