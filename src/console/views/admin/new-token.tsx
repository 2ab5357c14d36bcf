/**
 * @module
 * Creates a token and shows its secret, which the page keeps only while that dialog is open.
 */

import type { VNode } from "preact";
import { useRef, useState } from "preact/hooks";
import { useSession } from "../../api/index.ts";
import { Button, Checkbox, Dialog, Field, Notice, visibleText } from "../../ui/index.ts";
import { type AdminChanges, ChangeButton } from "./change.tsx";
import { isDotSegment } from "./model/paths.ts";
import {
  emptyTokenForm,
  type PrefixesForm,
  prefixesFormWarning,
  type TokenForm,
  tokenBodyOf,
} from "./model/token-form.ts";

export interface NewToken {
  readonly name: string;
  /** The secret. */
  readonly token: string;
}

interface CreateProps {
  readonly changes: AdminChanges;
  /** Returns whether the secret can still be shown. */
  readonly onCreated: (created: NewToken) => boolean;
}

const labels = { "a token's name": "Name", read: "Read prefixes", write: "Write prefixes", ttl: "Expires after" };
const lostSecretAdvice = "If the token appears in the list, its secret is lost: revoke it, and create it again.";

export function CreateToken({ changes, onCreated }: CreateProps): VNode {
  const { api } = useSession();
  const [form, setForm] = useState(emptyTokenForm);
  const set = (fields: Partial<TokenForm>): void => setForm((last) => ({ ...last, ...fields }));
  const body = tokenBodyOf(form);
  const nameError = isDotSegment(body.name) ? "A browser could not revoke a token with this name." : undefined;
  const run = async (): Promise<string> => {
    const isShown = onCreated(await api.json<NewToken>("POST", "/token", { body }));
    const text = `The token ${visibleText(body.name)} was created.`;
    return isShown ? text : `${text} You left before its secret was shown: revoke it, and create it again.`;
  };
  return (
    <ChangeButton
      changes={changes}
      title="Create a token"
      action="Create"
      labels={labels}
      advice={lostSecretAdvice}
      disabled={nameError !== undefined}
      run={run}
    >
      <Field label="Name" value={form.name} onInput={(name) => set({ name })} error={nameError} required />
      <Checkbox label="Admin: everything" checked={form.admin} onChange={(admin) => set({ admin })} />
      {!form.admin && (
        <>
          <Checkbox
            label="Observe: status, metrics and members"
            checked={form.observe}
            onChange={(observe) => set({ observe })}
          />
          <PrefixesField verb="Read" form={form.read} onChange={(read) => set({ read })} />
          <PrefixesField verb="Write" form={form.write} onChange={(write) => set({ write })} />
        </>
      )}
      <Field
        label="Expires after"
        value={form.ttl}
        onInput={(ttl) => set({ ttl })}
        placeholder="Never"
        hint="Such as 12h or 90d."
      />
    </ChangeButton>
  );
}

interface PrefixesProps {
  readonly verb: "Read" | "Write";
  readonly form: PrefixesForm;
  readonly onChange: (form: PrefixesForm) => void;
}

function PrefixesField({ verb, form, onChange }: PrefixesProps): VNode {
  const warning = prefixesFormWarning(form);
  const hint = verb === "Read" ? "One per line, such as config/" : "One per line. Writing does not include reading.";
  return (
    <div class="prefixes">
      <Checkbox label={`${verb} all keys`} checked={form.isAll} onChange={(isAll) => onChange({ ...form, isAll })} />
      {!form.isAll && (
        <Field
          label={`${verb} prefixes`}
          value={form.lines}
          onInput={(lines) => onChange({ ...form, lines })}
          hint={warning === undefined ? hint : <strong class="caution">{warning}</strong>}
          rows={2}
          mono
        />
      )}
    </div>
  );
}

export function Secret({ created, onClose }: { readonly created: NewToken; readonly onClose: () => void }): VNode {
  const secret = useRef<HTMLPreElement>(null);
  const [status, setStatus] = useState("");
  const copy = async (): Promise<void> => {
    try {
      await navigator.clipboard.writeText(created.token);
      setStatus("Copied.");
    } catch {
      // Only pages on HTTPS or loopback have a clipboard.
      if (secret.current !== null) getSelection()?.selectAllChildren(secret.current);
      setStatus("Selected. Copy it with the keyboard.");
    }
  };
  return (
    <Dialog title={`The secret of ${visibleText(created.name)}`} onClose={onClose}>
      <div class="stack">
        <Notice tone="warn" title="Copy it now">
          It is shown only once: the cluster stores only its hash.
        </Notice>
        <pre ref={secret} class="secret">
          {created.token}
        </pre>
        <div class="row end">
          <span class="muted" role="status">
            {status}
          </span>
          <Button onClick={() => void copy()}>Copy</Button>
          <Button kind="primary" onClick={onClose}>
            Done
          </Button>
        </div>
      </div>
    </Dialog>
  );
}
