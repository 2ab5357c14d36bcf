/**
 * @module
 * The current prefix, as links to its folders and as a field.
 */

import type { VNode } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { isSame, noBytes, pathTo } from "../../../client/inspect/key-bytes.ts";
import { Checkbox, Field, KeyText, navigate } from "../../ui/index.ts";
import { type Draft, lineDraftOf, parseDraft } from "./model/draft.ts";
import { type KeysRoute, keysHref } from "./model/keys-route.ts";
import { formatHex } from "./model/value-text.ts";

export const typingPauseMs = 250;
/** A longer path shows only its last folders. */
const crumbsMax = 8;

export function Breadcrumbs({ route: { prefix, isFlat } }: { readonly route: KeysRoute }): VNode {
  const path = pathTo(prefix);
  const skipped = Math.max(0, path.length - crumbsMax);
  const link = (step: Uint8Array, text: VNode | string): VNode => (
    <li key={step.length}>
      <a
        href={keysHref({ prefix: step, isFlat })}
        aria-current={step.length === prefix.length ? "location" : undefined}
      >
        {text}
      </a>
    </li>
  );
  return (
    <nav class="crumbs" aria-label="Folders">
      <ol>
        {link(noBytes, "All keys")}
        {skipped > 0 && <li>…</li>}
        {path
          .slice(skipped)
          .map((step, at) => link(step, <KeyText value={step.subarray(path[skipped + at - 1]?.length)} max={40} />))}
      </ol>
    </nav>
  );
}

/** Applies the prefix on Enter, and after a pause in typing. */
export function PrefixForm({ route }: { readonly route: KeysRoute }): VNode {
  const { prefix, isFlat } = route;
  const [draft, setDraft] = useState(() => lineDraftOf(prefix));
  const typing = useRef<{ timer?: ReturnType<typeof setTimeout>; applied?: Uint8Array | undefined }>({}).current;
  useLayoutEffect(() => {
    // The user may have typed on since this prefix was applied.
    const isOwn = typing.applied !== undefined && isSame(typing.applied, prefix);
    typing.applied = undefined;
    if (isOwn) return;
    clearTimeout(typing.timer);
    setDraft(lineDraftOf(prefix));
  }, [formatHex(prefix)]);
  useEffect(() => () => clearTimeout(typing.timer), []);
  const apply = (typed: Draft): void => {
    clearTimeout(typing.timer);
    const parsed = parseDraft(typed);
    if (!("bytes" in parsed) || isSame(parsed.bytes, prefix)) return;
    typing.applied = parsed.bytes;
    navigate(keysHref({ prefix: parsed.bytes, isFlat }), { replace: true });
  };
  const onInput = (text: string): void => {
    const typed: Draft = { format: text === "" ? "text" : draft.format, text };
    const { hash } = location;
    setDraft(typed);
    clearTimeout(typing.timer);
    // A link that was followed meanwhile wins.
    typing.timer = setTimeout(() => location.hash === hash && apply(typed), typingPauseMs);
  };
  const onSubmit = (event: Event): void => {
    event.preventDefault();
    apply(draft);
  };
  const parsed = parseDraft(draft);
  return (
    <form class="prefix-form" onSubmit={onSubmit}>
      <Field
        label={draft.format === "escaped" ? "Prefix, with escapes" : "Prefix"}
        mono
        value={draft.text}
        onInput={onInput}
        placeholder="The start of a key"
        error={"problem" in parsed ? parsed.problem : undefined}
      />
      <Checkbox
        label="Group by folder"
        checked={!isFlat}
        onChange={(isGrouped) => navigate(keysHref({ ...route, from: undefined, isFlat: !isGrouped }))}
      />
    </form>
  );
}
