/**
 * @module
 * Shows, begins and ends the pauses of a queue and of its groups.
 */

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { parseDurationMs } from "../../../base/json/duration.ts";
import { loadPausedGroups } from "../../../client/inspect/holds.ts";
import { loadGroupPauses } from "../../../client/inspect/pauses.ts";
import { pauseGroup, pauseQueue, resumeGroup } from "../../../client/recipes/queue/pauses.ts";
import { mayWrite, useSession } from "../../api/index.ts";
import { Button, Confirm, Field, KeyText, Notice } from "../../ui/index.ts";
import { Moment, useLoad } from "./listing.tsx";
import { ActionName, type ChangeProps } from "./queue-actions.tsx";
import { queueHref } from "./queue-scope.tsx";

const pauseMsMax = 365 * 86_400_000;
const shownGroupsMax = 10;

interface PauseProps extends ChangeProps {
  /** Without one, the pause is the queue's. */
  readonly group?: string;
  readonly isPaused: boolean;
}

export function PauseButton(props: PauseProps): VNode | null {
  const [asked, setAsked] = useState<{ readonly isPaused: boolean }>();
  const { queue, group, isPaused } = props;
  if (!mayWrite(useSession().identity, queue.prefix)) return null;
  return (
    <>
      <Button onClick={() => setAsked({ isPaused })}>
        {`${isPaused ? "Resume" : "Pause"}${group === undefined ? "" : " group"}`}
      </Button>
      {asked !== undefined && <PauseDialog {...props} {...asked} onClose={() => setAsked(undefined)} />}
    </>
  );
}

export function GroupPauseButton({ queue, group, onChange }: ChangeProps & { readonly group: string }): VNode | null {
  const { data, refresh } = useLoad((reader) => loadPausedGroups(reader, queue, [{ group }]));
  const refreshAll = (): void => {
    refresh();
    onChange();
  };
  return data === undefined ? null : (
    <PauseButton queue={queue} group={group} isPaused={data.length > 0} onChange={refreshAll} />
  );
}

function PauseDialog({
  queue,
  group,
  isPaused,
  onChange,
  onClose,
}: PauseProps & { readonly onClose: () => void }): VNode {
  const { client } = useSession();
  const [typed, setTyped] = useState("");
  const duration = typed.trim() || undefined;
  const isValid = duration === undefined || (parseDurationMs(duration) ?? Number.NaN) <= pauseMsMax;
  const [action, noun] = [isPaused ? "Resume" : "Pause", group === undefined ? "queue" : "group"];
  const change = (): Promise<void> => {
    const context = client.queueContext(queue.prefix);
    if (group === undefined)
      return isPaused ? client.queue(queue.name).resume() : pauseQueue(context, { for: duration });
    return isPaused ? resumeGroup(context, group) : pauseGroup(context, group, { for: duration });
  };
  return (
    <Confirm
      title={`${action} this ${noun}?`}
      action={action}
      subject={<ActionName action={`${action} the ${noun}`} name={group ?? queue.name} />}
      disabled={!isValid}
      onConfirm={() => change().finally(onChange)}
      onClose={onClose}
    >
      <p>{isPaused ? "Workers take its items again." : "Workers finish its running items, and take no more."}</p>
      {!isPaused && (
        <Field
          label="Duration"
          placeholder="Until it is resumed"
          hint="Optional, such as 30s or 2h."
          error={isValid ? undefined : "Duration takes a time such as 30s or 2h, up to 365d."}
          value={typed}
          onInput={setTyped}
        />
      )}
    </Confirm>
  );
}

function PauseEnd({ endMs }: { readonly endMs: number | undefined }): VNode {
  if (endMs === undefined || !Number.isFinite(endMs)) return <span>The pause lasts until it is resumed.</span>;
  return (
    <span class="pause-end">
      The pause ends <Moment atMs={endMs} />
    </span>
  );
}

export function PauseNotices({ queue }: Pick<ChangeProps, "queue">): VNode {
  return (
    <>
      {queue.isPaused && (
        <Notice tone="warn" title="Paused">
          Workers take no items. Running items finish, and items can still be added.{" "}
          <PauseEnd endMs={queue.pauseEndMs} />
        </Notice>
      )}
      {queue.pausedGroups.count > 0 && <PausedGroups queue={queue} />}
    </>
  );
}

function PausedGroups({ queue }: Pick<ChangeProps, "queue">): VNode {
  const { link } = useSession().client;
  const { data = [] } = useLoad(() => loadGroupPauses(link, queue, shownGroupsMax));
  return (
    <Notice tone="warn" title="Paused groups">
      {data.map(({ group, endMs }) => (
        <div key={group}>
          <a href={queueHref(queue.name, { state: "waiting", group })}>
            <KeyText value={group} max={120} />
          </a>
          : <PauseEnd endMs={endMs} />
        </div>
      ))}
      {queue.pausedGroups.count > shownGroupsMax && (
        <div>
          There are more. <code>balsa queue pauses</code> lists them all.
        </div>
      )}
    </Notice>
  );
}
