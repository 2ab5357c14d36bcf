/**
 * @module
 * Wraps a span so that an error of the app's SDK never fails an addition or a run.
 */

import { context, ROOT_CONTEXT, type Span, SpanStatusCode, trace } from "@opentelemetry/api";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { isError } from "../../base/errors/caught.ts";
import { warn } from "../../base/warn.ts";
import { describeFailure, describeStack } from "../../client/support/thrown.ts";
import type { TracedOperation } from "../../client/tasks/tracer.ts";
import { encodeSpanContext } from "./trace-fields.ts";

/** Starts the operations of one call of `instrument`, and warns of the first error of the SDK. */
export class Operations {
  #hasWarned = false;

  start(startSpan: () => Span): TracedOperation | undefined {
    const span = this.#guard(startSpan);
    if (span === undefined) return undefined;
    return {
      fields: () => this.#guard(() => encodeSpanContext(span.spanContext())),
      run: (callback) => this.#run(span, callback),
      postpone: (until) =>
        void this.#guard(() => span.setAttribute("messaging.balsa.message.postponed_until", until.toISOString())),
      end: (failure) => {
        if (failure !== undefined) this.#guard(() => recordError(span, failure.cause));
        this.#guard(() => span.end());
      },
    };
  }

  #run<T>(span: Span, callback: () => T): T {
    let outcome: { readonly result: T } | { readonly cause: unknown } | undefined;
    const call = (): void => {
      try {
        outcome = { result: callback() };
      } catch (cause) {
        outcome = { cause };
      }
    };
    // The active context is the one in which the task was started, which may belong to an unrelated request.
    this.#guard(() => context.with(trace.setSpan(ROOT_CONTEXT, span), call));
    if (outcome === undefined) return callback();
    if ("cause" in outcome) throw outcome.cause;
    return outcome.result;
  }

  #guard<T>(callSdk: () => T): T | undefined {
    try {
      return callSdk();
    } catch (cause) {
      if (!this.#hasWarned) warn(`instrument: the tracer failed, so spans may be missing: ${describeFailure(cause)}`);
      this.#hasWarned = true;
      return undefined;
    }
  }
}

function recordError(span: Span, cause: unknown): void {
  const message = describeFailure(cause);
  span.setStatus({ code: SpanStatusCode.ERROR, message });
  const name = isError(cause) ? cause.name : "_OTHER";
  span.setAttribute("error.type", cause instanceof BalsaError ? cause.code : name);
  span.recordException({ name, message, stack: describeStack(cause) });
}
