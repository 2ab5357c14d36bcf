/**
 * @module
 * The format of a change file, and the request for one.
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
  /** The history does not reach `afterRevision`, or the changes exceed `changesBytesMax`. */
  | { readonly kind: "needsBackup" };

export const changesBytesMax: number = 64 * 1024 * 1024;
