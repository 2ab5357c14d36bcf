/**
 * @module
 * What a view shows instead of data, or beside it: empty, loading, forbidden and failed.
 */

import type { ComponentChildren, VNode } from "preact";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { messageOf } from "../../base/errors/caught.ts";
import { type ErrorCode, errorKinds } from "../../base/errors/codes.ts";
import { withoutCall } from "../../client/support/call-error.ts";
import { balsaCodeOf, isOutcomeUnknown } from "../api/api.ts";
import { isLeaderless } from "../api/connection.ts";
import { useConnection } from "../api/session.ts";
import type { Polled } from "../api/use-poll.ts";
import type { Tone } from "./controls.tsx";
import { visibleText } from "./visible-text.ts";

interface MessageProps {
  readonly title: ComponentChildren;
  readonly children?: ComponentChildren;
}

export function Empty({ title, children }: MessageProps): VNode {
  return (
    <div class="state">
      <strong>{title}</strong>
      {children && <div class="muted">{children}</div>}
    </div>
  );
}

export function Loading(): VNode {
  return (
    <div class="state loading muted" role="status">
      Loading…
    </div>
  );
}

/** `needs` completes "This needs …". */
export function Forbidden({ needs }: { readonly needs: string }): VNode {
  return <Empty title="Not allowed with this token">This needs {needs}.</Empty>;
}

/** Screen readers announce it. */
export function Notice({ tone = "info", title, children }: MessageProps & { readonly tone?: Tone }): VNode {
  return (
    <div class={`notice ${tone}`} role={tone === "bad" || tone === "warn" ? "alert" : "status"}>
      <strong>{title}</strong>
      {children && <div>{children}</div>}
    </div>
  );
}

const titles: Partial<Record<ErrorCode, string>> = {
  BAD_REQUEST: "That was not accepted",
  FORBIDDEN: "Not allowed with this token",
  UNREACHABLE: "The node did not respond",
  CONNECTION_LOST: "The node did not respond",
};

interface ProblemProps {
  readonly error: unknown;
  readonly isWrite?: boolean;
  /** What to do if the write was applied. */
  readonly advice?: string | undefined;
  /** Names what has failed, where the page does not show that. */
  readonly children?: ComponentChildren;
}

/** Shows nothing if `error` is undefined. With `isWrite`, it says so if the change may have been applied. */
export function ProblemNotice({ error, isWrite, advice, children }: ProblemProps): VNode | null {
  if (error === undefined) return null;
  const code = balsaCodeOf(error);
  const title = code === undefined ? "That did not work" : (titles[code] ?? errorKinds[code].title);
  const isUnknown = isWrite === true && isOutcomeUnknown(error);
  // The client's message for these suspects `--cors-origin`, which a page of the node itself does not need.
  const isLost = code === "UNREACHABLE" || code === "CONNECTION_LOST";
  return (
    <Notice tone="bad" title={title}>
      {children}
      {!isLost && detailOf(error)}
      {isUnknown && <p>The change may have been applied. {advice ?? "Check before you try again."}</p>}
    </Notice>
  );
}

/** Omits the name of the client's method, which the user did not call. */
function detailOf(error: unknown): string {
  return visibleText(error instanceof BalsaError ? withoutCall(error) : messageOf(error));
}

interface LoadedProps<T> {
  readonly polled: Polled<T>;
  readonly children: (data: T) => ComponentChildren;
}

/** Shows the result of `usePoll`. The last data stays while loads fail, unless the token may no longer see it. */
export function WhenLoaded<T>({ polled: { data, error }, children }: LoadedProps<T>): VNode {
  const connection = useConnection();
  const { state } = connection;
  // The shell's banner explains these.
  const isOutage = state === "lost" || isLeaderless(connection);
  if (balsaCodeOf(error) === "FORBIDDEN") return <Empty title="Not allowed with this token">{detailOf(error)}</Empty>;
  if (data !== undefined)
    return (
      <>
        {!isOutage && <ProblemNotice error={error} />}
        {children(data)}
      </>
    );
  if (state === "removed") return <Empty title="Not available at this node" />;
  if (isOutage) return <Empty title="Not available now">This loads as soon as the cluster responds again.</Empty>;
  return error === undefined ? <Loading /> : <ProblemNotice error={error} />;
}
