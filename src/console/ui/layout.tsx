/**
 * @module
 * The frame of a view: its page, cards, tabs, tables and lists of facts.
 */

import type { ComponentChildren, VNode } from "preact";
import { useId, useState } from "preact/hooks";
import { Button } from "./controls.tsx";

interface SectionProps {
  readonly title: string;
  readonly description?: ComponentChildren;
  readonly actions?: ComponentChildren;
  readonly children?: ComponentChildren;
}

/** The root of a view. Its children are stacked. */
export function ViewPage({ title, description, actions, children }: SectionProps): VNode {
  return (
    <div class="page">
      <header class="section-head">
        <div>
          <h1>{title}</h1>
          {description && <p class="muted">{description}</p>}
        </div>
        {actions && <div class="row">{actions}</div>}
      </header>
      {children}
    </div>
  );
}

/** A named region. A table in it reaches its edges. */
export function Card({ title, description, actions, children }: SectionProps): VNode {
  const id = useId();
  return (
    <section class="card" aria-labelledby={id}>
      <header class="section-head">
        <div>
          <h2 id={id}>{title}</h2>
          {description && <p class="muted">{description}</p>}
        </div>
        {actions && <div class="row">{actions}</div>}
      </header>
      {children}
    </section>
  );
}

interface TabsProps {
  readonly label: string;
  readonly tabs: readonly { readonly href: string; readonly text: ComponentChildren; readonly isCurrent: boolean }[];
}

/** Links to the parts of a view. */
export function Tabs({ label, tabs }: TabsProps): VNode {
  return (
    <nav class="tabs" aria-label={label}>
      {tabs.map(({ href, text, isCurrent }) => (
        <a key={href} href={href} aria-current={isCurrent ? "page" : undefined}>
          {text}
        </a>
      ))}
    </nav>
  );
}

export interface Column<Row> {
  readonly header: string;
  readonly cell: (row: Row) => ComponentChildren;
  /** Numbers and actions are aligned right. The header of actions is for screen readers only. */
  readonly kind?: "number" | "actions";
  /** A narrow screen has it only under "All columns". */
  readonly optional?: boolean;
}

interface TableProps<Row> {
  readonly label: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
  readonly keyOf: (row: Row) => string | number;
  /** Shown instead of a table without rows. */
  readonly empty?: VNode;
  readonly rowClass?: (row: Row) => string | undefined;
}

export function Table<Row>({ label, columns, rows, keyOf, empty, rowClass }: TableProps<Row>): VNode {
  const [isStacked, setStacked] = useState(false);
  if (rows.length === 0 && empty !== undefined) return empty;
  const classOf = ({ kind, optional }: Column<Row>): string => `${kind ?? ""}${optional === true ? " optional" : ""}`;
  return (
    <div class={isStacked ? "table stacked" : "table"}>
      {columns.some(({ optional }) => optional) && (
        <div class="all-columns">
          <Button small repeatable pressed={isStacked} onClick={() => setStacked(!isStacked)}>
            All columns
          </Button>
        </div>
      )}
      <table aria-label={label}>
        <thead>
          <tr>
            {columns.map((column) => (
              <th key={column.header} scope="col" class={classOf(column)}>
                {column.kind === "actions" ? <span class="visually-hidden">{column.header}</span> : column.header}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={keyOf(row)} class={rowClass?.(row)}>
              {columns.map((column) => (
                <td key={column.header} class={classOf(column)} data-header={column.header}>
                  {column.cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** Labelled values, side by side. */
export function Facts({ facts }: { readonly facts: readonly (readonly [string, ComponentChildren])[] }): VNode {
  return (
    <dl class="facts">
      {facts.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}
