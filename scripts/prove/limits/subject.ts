/**
 * @module
 * What the app of the experiment and its driver share: the events of the app, and what a recipe needs to send them.
 */

import type { BalsaClient } from "../../../src/client/index.ts";

/** A line of the app. A subject is one use of a recipe or an adapter. */
export type AppEvent =
  | { readonly kind: "started" | "worked"; readonly subject: string }
  | { readonly kind: "reported"; readonly subject: string; readonly text: string }
  | { readonly kind: "tick"; readonly subject: string; readonly tickMs: number }
  /** The app has carried out the oldest command that it had not confirmed. */
  | { readonly kind: "confirmed" };

export type AppCommand =
  /** Starts all subjects with a new client. */
  | { readonly kind: "start"; readonly generation: number }
  | { readonly kind: "takeDescriptors" | "freeDescriptors" }
  | { readonly kind: "setClock"; readonly offsetMs: number }
  | { readonly kind: "block"; readonly ms: number };

export interface SubjectContext {
  readonly client: BalsaClient;
  /** Also the name of its keys. A warning that contains it counts as its report. */
  readonly name: string;
  readonly onWork: () => void;
  readonly onError: (cause: unknown) => void;
  readonly onTick: (tick: Date) => void;
  /** Calls `step` for ever. A step that neither ends nor reports leaves the subject silent. */
  readonly repeat: (step: (count: number) => Promise<unknown>) => void;
  /** Calls `open` until it succeeds, as an app would. */
  readonly open: <T>(open: () => Promise<T>) => Promise<T>;
  /** Counts the warnings that match, and name no subject, as its reports. */
  readonly claimWarnings: (pattern: RegExp) => void;
}

export type Subject = (context: SubjectContext) => unknown;

export const everySecond = "* * * * * *";
export const generations: readonly number[] = [1, 2];
