/**
 * @module
 * Modal dialogs. The browser keeps the focus inside, closes them on Escape, and restores the focus.
 */

import type { ComponentChildren, VNode } from "preact";
import { useId, useLayoutEffect, useRef } from "preact/hooks";
import { isOutcomeUnknown } from "../api/api.ts";
import { useAction, useIsMounted } from "../api/use-action.ts";
import { Button } from "./controls.tsx";
import { showNotice } from "./notices.tsx";
import { Notice, ProblemNotice } from "./states.tsx";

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

const sentText = "The request was sent, and cannot be cancelled.";
const successId = "success";
let lastNoticeId = 0;

interface ConfirmProps extends DialogProps {
  /** The text of the button that confirms. */
  readonly action: string;
  /** The text of the button that declines. Default "Cancel". */
  readonly dismissal?: string;
  readonly danger?: boolean;
  readonly disabled?: boolean;
  /** Names the change once the dialog is gone. Default: the title. */
  readonly subject?: ComponentChildren;
  /** Whether closing the dialog aborts the requests that `onConfirm` has not sent yet. */
  readonly stoppable?: boolean;
  /** What to do if the change was applied although its response was lost. */
  readonly advice?: string;
  /** An error that stays when a field changes. So does one whose outcome is unknown. */
  readonly lastingError?: unknown;
  /** The dialog closes when this resolves, and shows the error when it rejects. A string describes the result. */
  readonly onConfirm: () => Promise<unknown>;
  /** Receives the description of the result, if the dialog is still open. Default: `showSuccess`. */
  readonly onDone?: (text: string) => void;
}

/** Asks before an action. With fields as children, it is a form. Once it is gone, a notice shows the outcome. */
export function Confirm(props: ConfirmProps): VNode {
  const { title, wide = false, dismissal = "Cancel", stoppable = false, onClose } = props;
  const { isBusy, error, run, clearError } = useAction();
  const subject = props.subject ?? title.replace(/\?$/, "");
  const isMounted = useIsMounted();
  const handOver = useRef<() => void>(undefined);
  useLayoutEffect(() => () => handOver.current?.(), []);
  const end = useRef<HTMLDivElement>(null);
  // A long form scrolls, and an error may add to it.
  useLayoutEffect(() => {
    if (error !== undefined) end.current?.scrollIntoView({ block: "nearest" });
  }, [error]);
  const onInput = (): void => {
    if (error !== props.lastingError && !isOutcomeUnknown(error)) clearError();
  };
  const confirm = async (): Promise<void> => {
    showNotice(successId, undefined);
    const work = props.onConfirm().then((result) => (typeof result === "string" ? result : "Done."));
    handOver.current = () => announceOutcome(subject, work.catch(describeAbort), props.advice);
    const text = await work.finally(() => {
      handOver.current = undefined;
    });
    // Another dialog may be open by now.
    if (!isMounted()) return;
    if (props.onDone === undefined) showSuccess(subject, text);
    else props.onDone(text);
    onClose();
  };
  const submit = (event: Event): void => {
    event.preventDefault();
    run(confirm);
  };
  const busyDismissal = stoppable ? "Stop" : "Close";
  return (
    <Dialog title={title} wide={wide} onClose={onClose}>
      <form class="stack" onSubmit={submit} onInput={onInput}>
        {props.children}
        {isBusy && !stoppable && <Notice title={sentText}>Its outcome is shown even if you close this dialog.</Notice>}
        <div ref={end} class="stack dialog-end">
          <ProblemNotice error={error} advice={props.advice} isWrite />
          <div class="row end">
            <Button onClick={onClose}>{isBusy ? busyDismissal : dismissal}</Button>
            <Button
              type="submit"
              kind={props.danger === true ? "danger" : "primary"}
              busy={isBusy}
              disabled={props.disabled === true}
            >
              {props.action}
            </Button>
          </div>
        </div>
      </form>
    </Dialog>
  );
}

/** Says briefly that an action has succeeded. It replaces the previous success, which this action may have undone. */
export function showSuccess(subject: ComponentChildren, text = "Done."): void {
  showNotice(successId, successOf(subject, text), { isBrief: true });
}

function successOf(subject: ComponentChildren, text: string): VNode {
  return (
    <Notice tone="good" title={<>{subject}</>}>
      {text}
    </Notice>
  );
}

function announceOutcome(subject: ComponentChildren, work: Promise<string>, advice: string | undefined): void {
  const id = `dialog ${++lastNoticeId}`;
  showNotice(id, <Notice title={<>{subject}</>}>{sentText}</Notice>);
  work.then(
    (text) => showNotice(id, successOf(subject, text)),
    (error: unknown) =>
      showNotice(
        id,
        <ProblemNotice error={error} advice={advice} isWrite>
          <p>{subject}</p>
        </ProblemNotice>,
      ),
  );
}

function describeAbort(error: unknown): string {
  if (error instanceof DOMException && error.name === "AbortError") return "Stopped. What was sent is not undone.";
  throw error;
}
