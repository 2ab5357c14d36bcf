/**
 * @module
 * Modal dialogs. The browser keeps the focus inside, closes them on Escape, and restores the focus.
 */

import type { ComponentChildren, VNode } from "preact";
import { useId, useLayoutEffect, useRef } from "preact/hooks";
import { useAction } from "../api/use-action.ts";
import { Button } from "./controls.tsx";
import { Problem } from "./states.tsx";

interface DialogProps {
  readonly title: string;
  /** For long lines, such as a stack trace. */
  readonly wide?: boolean;
  readonly onClose: () => void;
  readonly children?: ComponentChildren;
}

/** Open for as long as it is rendered. */
export function Dialog({ title, wide, onClose, children }: DialogProps): VNode {
  const id = useId();
  const ref = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const dialog = ref.current;
    dialog?.showModal();
    return () => dialog?.close();
  }, []);
  return (
    <dialog
      ref={ref}
      class={wide === true ? "wide" : undefined}
      aria-labelledby={id}
      onClose={({ currentTarget }) => currentTarget.isConnected && onClose()}
    >
      <h2 id={id}>{title}</h2>
      {children}
    </dialog>
  );
}

/** A dialog that only shows something. Its `actions` precede the Close button. */
export function Viewer({ actions, children, ...props }: DialogProps & { readonly actions?: ComponentChildren }): VNode {
  return (
    <Dialog {...props}>
      <div class="stack">
        {children}
        <div class="row end">
          {actions}
          <Button onClick={props.onClose}>Close</Button>
        </div>
      </div>
    </Dialog>
  );
}

interface ConfirmProps extends DialogProps {
  /** The text of the button that confirms. */
  readonly action: string;
  /** The text of the button that declines. Default "Cancel". */
  readonly dismissal?: string;
  readonly danger?: boolean;
  readonly disabled?: boolean;
  /** The dialog closes when this resolves, and shows the error when it rejects. */
  readonly onConfirm: () => Promise<unknown>;
}

/** Asks before an action. With fields as children, it is a form. */
export function Confirm({
  title,
  wide = false,
  action,
  dismissal = "Cancel",
  danger,
  disabled,
  onConfirm,
  onClose,
  children,
}: ConfirmProps): VNode {
  const { isBusy, error, run } = useAction();
  const submit = (event: Event): void => {
    event.preventDefault();
    run(() => onConfirm().then(onClose));
  };
  return (
    <Dialog title={title} wide={wide} onClose={onClose}>
      <form class="stack" onSubmit={submit}>
        {children}
        <Problem error={error} isWrite />
        <div class="row end">
          <Button onClick={onClose}>{dismissal}</Button>
          <Button
            type="submit"
            kind={danger === true ? "danger" : "primary"}
            busy={isBusy}
            disabled={disabled === true}
          >
            {action}
          </Button>
        </div>
      </form>
    </Dialog>
  );
}
