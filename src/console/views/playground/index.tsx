/**
 * @module
 * The Playground view: a card for each node process, with buttons that break and repair it.
 */

import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { PlaygroundAction, PlaygroundNode, PlaygroundState } from "../../../base/playground.ts";
import { usePoll, useSession } from "../../api/index.ts";
import {
  Badge,
  Button,
  Card,
  Empty,
  Forbidden,
  ProblemNotice,
  showSuccess,
  type Tone,
  ViewPage,
  WhenLoaded,
} from "../../ui/index.ts";
import { LiveCluster } from "../cluster/index.tsx";
import { newestLeaderOf, summaryOf } from "./summary.ts";

const pollMs = 500;
/** A restart waits up to 10 s for the old process. */
const actionTimeoutMs = 20_000;

/** Only the launcher's page has this element. */
export function useHasPlayground(): boolean {
  return document.querySelector('meta[name="balsa-playground"]') !== null;
}

export function PlaygroundView(): VNode {
  const { identity } = useSession();
  const hasPlayground = useHasPlayground();
  return (
    <ViewPage title="Playground" description="Break real node processes, and watch the cluster recover.">
      {!hasPlayground ? (
        <Empty title="This cluster has no playground">
          <code>balsa cluster --playground</code> starts one that has.
        </Empty>
      ) : identity.admin ? (
        <Playground />
      ) : (
        <Forbidden needs="an admin token" />
      )}
    </ViewPage>
  );
}

function Playground(): VNode {
  const { api } = useSession();
  const polled = usePoll((signal) => api.get<PlaygroundState>("/playground", signal), pollMs);
  return (
    <WhenLoaded polled={polled}>
      {({ nodes }) => (
        <>
          <p class="playground-summary" role="status">
            {summaryOf(nodes)}
          </p>
          <div class="playground-nodes">
            {nodes.map((node) => (
              <NodeCard key={node.id} node={node} isLeader={node === newestLeaderOf(nodes)} onChange={polled.refresh} />
            ))}
          </div>
          <LiveCluster />
          <Suggestions />
        </>
      )}
    </WhenLoaded>
  );
}

interface NodeCardProps {
  readonly node: PlaygroundNode;
  readonly isLeader: boolean;
  readonly onChange: () => void;
}

const states: Readonly<Record<PlaygroundNode["state"], { readonly text: string; readonly tone: Tone }>> = {
  starting: { text: "Starting", tone: "info" },
  running: { text: "Running", tone: "good" },
  paused: { text: "Paused", tone: "warn" },
  stopping: { text: "Stopping", tone: "warn" },
  down: { text: "Down", tone: "bad" },
};

const actions: Readonly<Record<PlaygroundAction, { readonly text: string; readonly title: string }>> = {
  kill: { text: "Kill", title: "Ends the process with SIGKILL, like a crash" },
  restart: { text: "Restart", title: "Stops the process in order, if it runs, and starts it on the same data" },
  pause: { text: "Pause", title: "Freezes the process with SIGSTOP" },
  resume: { text: "Resume", title: "Continues the process with SIGCONT" },
  partition: { text: "Partition", title: "Cuts its links to all other nodes; clients still reach it" },
  heal: { text: "Heal", title: "Restores its links" },
};

function NodeCard({ node, isLeader, onChange }: NodeCardProps): VNode {
  const { api } = useSession();
  const [error, setError] = useState<unknown>();
  const { id, state, status, partitioned } = node;
  useEffect(() => setError(undefined), [state, partitioned]);
  // Actions may overlap, so that Kill works while a restart waits for the process.
  const act = (action: PlaygroundAction): void => {
    setError(undefined);
    const onDone = (): void => {
      showSuccess(`${actions[action].text} ${id}`);
      onChange();
    };
    api.json("POST", `/playground/${id}/${action}`, { timeoutMs: actionTimeoutMs }).then(onDone, setError);
  };
  const button = (action: PlaygroundAction, disabled = false): VNode => (
    <Button
      small
      kind={action === "kill" ? "danger" : "plain"}
      label={`${actions[action].text} ${id}`}
      title={actions[action].title}
      disabled={disabled}
      onClick={() => act(action)}
    >
      {actions[action].text}
    </Button>
  );
  const badges = (
    <>
      {isLeader && <Badge tone="accent">Leader</Badge>}
      {partitioned && <Badge tone="warn">Partitioned</Badge>}
      {!(partitioned && state === "running") && <Badge tone={states[state].tone}>{states[state].text}</Badge>}
    </>
  );
  return (
    <div class={`playground-node ${state}${isLeader ? " leads" : ""}${partitioned ? " partitioned" : ""}`}>
      <Card title={id} actions={badges}>
        <p class="muted mono">
          {new URL(node.url).host}
          {node.pid !== null && ` · pid ${node.pid}`}
          {status?.role === "follower" && status.leader !== null && ` · follows ${status.leader}`}
        </p>
        {node.failure !== null && <p class="hint invalid">{node.failure}</p>}
        <div class="row">
          {button("kill", state === "down")}
          {button(state === "paused" ? "resume" : "pause", state === "down" || state === "stopping")}
          {button(partitioned ? "heal" : "partition")}
          {button("restart", state === "stopping")}
        </div>
        <ProblemNotice error={error} />
      </Card>
    </div>
  );
}

function Suggestions(): VNode {
  return (
    <Card title="Things to try">
      <ul class="playground-suggestions">
        <li>Kill the leader. The others elect a new one in a higher term, and no key is lost.</li>
        <li>Partition the leader. It cannot commit alone, and steps down. Heal it, and it follows its successor.</li>
        <li>Pause a follower, write some keys, and resume it. It catches up.</li>
        <li>Kill a majority. Reads and writes fail until you restart enough nodes.</li>
      </ul>
    </Card>
  );
}
