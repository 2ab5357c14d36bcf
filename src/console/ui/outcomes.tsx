/**
 * @module
 * The outcomes of changes whose dialog or view is gone. They stay on every view until the user dismisses them.
 */

import type { ComponentChildren, VNode } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { Button } from "./controls.tsx";
import { Notice, Problem } from "./states.tsx";

interface Outcome {
  readonly id: number;
  readonly subject: ComponentChildren;
  /** Undefined while the request is in flight. */
  result?: VNode;
}

const outcomes = new Set<Outcome>();
const listeners = new Set<() => void>();
let lastId = 0;

function notify(): void {
  for (const listener of listeners) listener();
}

/** Shows that a change is in flight, and then its error, or the sentence with which `work` resolves. */
export function reportOutcome(subject: ComponentChildren, work: Promise<string>): void {
  const outcome: Outcome = { id: ++lastId, subject };
  const settle = (result: VNode): void => {
    outcome.result = result;
    notify();
  };
  outcomes.add(outcome);
  notify();
  work.then(
    (text) => settle(<Notice tone="good" title={text} />),
    (error: unknown) => settle(<Problem error={error} isWrite />),
  );
}

export function Sent(): VNode {
  return <Notice title="The request was sent, and cannot be cancelled">Its outcome will be shown.</Notice>;
}

export function Outcomes(): VNode {
  const [shown, setShown] = useState([...outcomes]);
  useLayoutEffect(() => {
    const update = (): void => setShown([...outcomes]);
    listeners.add(update);
    return () => void listeners.delete(update);
  }, []);
  const dismiss = (outcome: Outcome): void => {
    outcomes.delete(outcome);
    notify();
  };
  return (
    <section class="outcomes" aria-label="Outcomes">
      {shown.map((outcome) => (
        <div key={outcome.id}>
          <header>
            <strong>{outcome.subject}</strong>
            {outcome.result !== undefined && (
              <Button small onClick={() => dismiss(outcome)}>
                Dismiss
              </Button>
            )}
          </header>
          {outcome.result ?? <Sent />}
        </div>
      ))}
    </section>
  );
}
