/**
 * @module
 * Buttons, badges and labelled form fields.
 */

import type { ComponentChildren, VNode } from "preact";
import { useId, useLayoutEffect } from "preact/hooks";

export type Tone = "neutral" | "accent" | "good" | "warn" | "bad" | "info";

interface ButtonProps {
  readonly children: ComponentChildren;
  readonly onClick?: () => void;
  readonly kind?: "plain" | "primary" | "danger" | "quiet";
  readonly type?: "button" | "submit";
  readonly small?: boolean;
  readonly disabled?: boolean;
  /** Ignores clicks, but keeps the focus. */
  readonly busy?: boolean;
  /** Acts on each of several quick clicks, as a pager's buttons do. */
  readonly repeatable?: boolean;
  /** The accessible name, if the text is ambiguous: "Remove n2" for "Remove". */
  readonly label?: string;
  readonly title?: string | undefined;
  readonly pressed?: boolean;
}

/** Ignores the second click of a double-click: the first may have moved another row or button under the pointer. */
export function Button({ kind = "plain", type = "button", busy = false, ...props }: ButtonProps): VNode {
  const click = (event: MouseEvent): void => {
    if (busy || (event.detail > 1 && props.repeatable !== true)) event.preventDefault();
    else props.onClick?.();
  };
  return (
    <button
      type={type}
      class={`button ${kind}${props.small === true ? " small" : ""}`}
      disabled={props.disabled}
      aria-busy={busy || undefined}
      aria-label={props.label}
      aria-pressed={props.pressed}
      title={props.title}
      onClick={click}
    >
      {props.children}
    </button>
  );
}

export function Badge(props: {
  readonly tone?: Tone;
  readonly title?: string;
  readonly children: ComponentChildren;
}): VNode {
  return (
    <span class={`badge ${props.tone ?? "neutral"}`} title={props.title}>
      {props.children}
    </span>
  );
}

interface FieldProps {
  readonly label: string;
  readonly value: string;
  readonly onInput: (value: string) => void;
  readonly hint?: ComponentChildren;
  /** Replaces the hint, and marks the field as invalid. */
  readonly error?: string | undefined;
  readonly placeholder?: string;
  readonly type?: "text" | "password";
  /** Makes it a text area. */
  readonly rows?: number;
  readonly mono?: boolean;
  readonly required?: boolean;
  readonly readOnly?: boolean;
  readonly autofocus?: boolean;
}

export function Field({ label, hint, error, onInput, rows, mono, type, ...rest }: FieldProps): VNode {
  const id = useId();
  const note = error ?? hint;
  // Browsers honour the attribute only once per page, except in a dialog.
  useLayoutEffect(() => {
    if (rest.autofocus === true) document.getElementById(id)?.focus();
  }, []);
  const shared = {
    ...rest,
    id,
    class: mono === true ? "mono" : undefined,
    spellcheck: false,
    autocomplete: "off",
    autocapitalize: "off",
    "aria-invalid": error !== undefined,
    "aria-describedby": note === undefined ? undefined : `${id}-note`,
    onInput: ({ currentTarget }: { currentTarget: { value: string } }) => onInput(currentTarget.value),
  } as const;
  const input = type === "password" ? <input type="password" {...shared} /> : <input type="text" {...shared} />;
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {rows === undefined ? input : <textarea rows={rows} {...shared} />}
      {note !== undefined && (
        <p id={`${id}-note`} class={error === undefined ? "hint" : "hint invalid"}>
          {note}
        </p>
      )}
    </div>
  );
}

interface SelectProps<T extends string> {
  readonly label: string;
  readonly value: T;
  readonly options: readonly (readonly [value: T, text: string])[];
  readonly onChange: (value: T) => void;
}

export function Select<T extends string>({ label, value, options, onChange }: SelectProps<T>): VNode {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <select id={id} value={value} onChange={(event) => onChange(event.currentTarget.value as T)}>
        {options.map(([option, text]) => (
          <option key={option} value={option}>
            {text}
          </option>
        ))}
      </select>
    </div>
  );
}

interface CheckboxProps {
  readonly label: string;
  readonly checked: boolean;
  readonly onChange: (checked: boolean) => void;
  readonly disabled?: boolean;
}

export function Checkbox({ label, onChange, ...rest }: CheckboxProps): VNode {
  return (
    <label class="checkbox">
      <input type="checkbox" {...rest} onChange={(event) => onChange(event.currentTarget.checked)} />
      {label}
    </label>
  );
}
