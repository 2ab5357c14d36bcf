/**
 * @module
 * Marks the lines that differ between two values, by colour and by sign.
 */

import type { VNode } from "preact";
import { useMemo } from "preact/hooks";
import { KeyText, plural } from "../../ui/index.ts";
import { type DiffLimits, diffExcerptOf, diffOf } from "./model/line-diff.ts";
import { ValuePreview } from "./value-view.tsx";

interface DiffProps {
  /** Undefined if the key is absent. */
  readonly before: Uint8Array | undefined;
  readonly after: Uint8Array | undefined;
}

const brief: DiffLimits = { context: 0, runMax: 3, linesMax: 6, lengthMax: 80 };
const full: DiffLimits = { context: 3, runMax: 200, linesMax: 400, lengthMax: 500 };
const tags = { removed: "del", added: "ins", same: "div", gap: "div" } as const;

/** The first few changed lines, for a row of a table. */
export function BriefDiff({ before, after }: DiffProps): VNode {
  const lines = useMemo(() => linesOf({ before, after }, brief), [before, after]);
  return lines ?? <ValuePreview value={after ?? before} />;
}

/** Shows nothing if a value is binary. */
export function DiffView({ before, after, label }: DiffProps & { readonly label: string }): VNode | undefined {
  const lines = useMemo(() => linesOf({ before, after }, full), [before, after]);
  return (
    lines && (
      <div class="value-view">
        <h3>{label}</h3>
        {/* biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard has to reach what scrolls */}
        <section class="value" aria-label={label} tabIndex={0}>
          {lines}
        </section>
      </div>
    )
  );
}

function linesOf({ before, after }: DiffProps, limits: DiffLimits): VNode | undefined {
  const diff = diffOf(before, after);
  if (diff === undefined) return undefined;
  const { lines, omitted } = diffExcerptOf(diff, limits);
  return (
    <div class="diff">
      {lines.map(({ kind, text }) => {
        const Tag = tags[kind];
        return (
          <Tag class={`line ${kind}`}>
            <KeyText value={text} multiline max={limits.lengthMax} />
          </Tag>
        );
      })}
      {lines.length === 0 && <p class="muted">The value is the same.</p>}
      {diff.isCoarse && <p class="hint">Too much differs, so unchanged lines in between are marked too.</p>}
      {omitted > 0 && <p class="hint">and {plural(omitted, "more line")}</p>}
    </div>
  );
}
