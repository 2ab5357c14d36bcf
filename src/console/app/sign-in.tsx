/**
 * @module
 * Asks for a token, and checks it with the node.
 */

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { containsClusterSecret } from "../../base/tls/cluster-secret.ts";
import { Api, balsaCodeOf } from "../api/api.ts";
import { loadIdentity } from "../api/identity.ts";
import { useAction } from "../api/use-action.ts";
import { Button, Card, Field, Notice, ProblemNotice } from "../ui/index.ts";
import { UnsavedEdits } from "./unsaved-edits.tsx";

interface SignInProps {
  /** Whether the node rejects the token that was in use. */
  readonly hasEnded: boolean;
  readonly onSignIn: (token: string) => void;
  /** Undefined if the node requires a token. */
  readonly onCancel: (() => void) | undefined;
}

export function SignIn({ hasEnded, onSignIn, onCancel }: SignInProps): VNode {
  const [text, setText] = useState("");
  const { isBusy, error, run, clearError } = useAction();
  const submit = (event: Event): void => {
    event.preventDefault();
    run(async () => {
      const token = text.trim();
      if (containsClusterSecret(token))
        throw new Error("This is the cluster's secret, which must never be sent. Use a token.");
      if (!/^[\x21-\x7e]+$/.test(token)) throw new Error("This token is invalid: it has spaces or special characters.");
      await loadIdentity(new Api(location.origin, token));
      onSignIn(token);
    });
  };
  return (
    <div class="sign-in stack">
      <Card title="Sign in" description="The console shows what your token may see.">
        <form class="stack" onSubmit={submit} onInput={clearError}>
          {hasEnded && error === undefined && <Notice tone="warn" title="Your token has expired or was revoked" />}
          {!isSecureContext && (
            <Notice tone="warn" title="This connection has no TLS">
              Others on the network can read the token.
            </Notice>
          )}
          <Field
            label="Token"
            type="password"
            value={text}
            onInput={setText}
            hint={
              <>
                <code>balsa token create</code> prints one, and a single app has one in <code>auto/token</code> of its
                directory. It stays in this tab until you close it.
              </>
            }
            mono
            required
            autofocus
          />
          {balsaCodeOf(error) === "UNAUTHENTICATED" ? (
            <Notice tone="bad" title="This token is invalid, expired or revoked" />
          ) : (
            <ProblemNotice error={error} />
          )}
          <div class="row end">
            {onCancel && <Button onClick={onCancel}>Cancel</Button>}
            <Button type="submit" kind="primary" busy={isBusy}>
              Sign in
            </Button>
          </div>
        </form>
      </Card>
      <UnsavedEdits />
    </div>
  );
}
