/**
 * @module
 * Messages between main and ingress: loads for cache groups whose values come from a function of the embedding program.
 *
 * Limit: one load at a time per requested key, so at most as many as the requests that may wait in ingress.
 */

export interface LoadValue {
  readonly kind: "loadValue";
  readonly loadId: number;
  readonly group: string;
  readonly key: string;
}

export type IngressToMain = LoadValue;

export interface ValueLoaded {
  readonly kind: "valueLoaded";
  readonly loadId: number;
  /** Null: there is no such key. */
  readonly value: Uint8Array | null;
}

/** The function threw or returned an invalid value. The program's log has the reason. */
export interface ValueFailed {
  readonly kind: "valueFailed";
  readonly loadId: number;
}

export type MainToIngress = ValueLoaded | ValueFailed;
