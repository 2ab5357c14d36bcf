/**
 * @module
 * The main thread's request to ingress for a change file (src/storage/backup/changes-format.ts), and its result.
 */

export interface ChangesRequest {
  /** The log index and the revision of the state that the file continues. */
  readonly afterIndex: number;
  readonly afterRevision: number;
  readonly withTokens: boolean;
}

export type ChangesResult =
  | {
      readonly kind: "file";
      readonly clusterId: string;
      /** The term and index of the last entry that the file includes. */
      readonly term: number;
      readonly index: number;
      readonly revision: number;
      readonly bytes: Uint8Array;
    }
  /** The node has applied nothing beyond `afterIndex`, or its state was replaced during the read. */
  | { readonly kind: "behind" }
  /** The history does not reach `afterRevision`, or the changes are too large. */
  | { readonly kind: "needsBackup" };
