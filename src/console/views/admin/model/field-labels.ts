/**
 * @module
 * Puts a form's labels into the node's errors, which name the fields of the request.
 */

import { BalsaError } from "../../../../base/errors/balsa-error.ts";

/** The label of each field, by the words with which the node names it. */
export type FieldLabels = Readonly<Record<string, string>>;

/** A field is the subject of the message, or follows "and" or "needs a". Elsewhere, "id" is an ordinary word. */
export function withLabels(error: unknown, labels: FieldLabels): unknown {
  if (!(error instanceof BalsaError) || error.code !== "BAD_REQUEST") return error;
  let { message } = error;
  for (const [name, label] of Object.entries(labels))
    message = message.replace(new RegExp(`(?<=^| and | needs a )${name}\\b( of (the \\w+|origin))?`), `"${label}"`);
  return new BalsaError(error.code, message, error.outcome);
}
