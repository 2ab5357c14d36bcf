/**
 * @module
 * The Cluster view.
 *
 * A node is Behind or Catching up if it has not applied what was committed a third of a second ago. It has No link if
 * it is down, does not follow the leader, or has not responded to it for 6 s. The charts leave out probes and watches.
 * An event has a time only if the page was watching.
 */

import type { VNode } from "preact";
import { useSession } from "../../api/index.ts";
import { Card, Forbidden, formatCount, ViewPage, WhenLoaded } from "../../ui/index.ts";
import { Charts } from "./charts.tsx";
import { type ClusterTimeline, useChartRecording, useCluster } from "./hooks.ts";
import { AlarmsPanel, Events, NodeTable, Summary } from "./panels.tsx";
import { Picture } from "./picture.tsx";

export function ClusterView(): VNode {
  if (useSession().identity.observe) return <ObservedCluster />;
  return (
    <ViewPage title="Cluster">
      <Forbidden needs="the observe permission" />
    </ViewPage>
  );
}

function ObservedCluster(): VNode {
  const polled = useCluster();
  const isLive = polled.error === undefined;
  return (
    <ViewPage title="Cluster" actions={polled.data && <Summary state={polled.data.state} isLive={isLive} />}>
      <WhenLoaded polled={polled}>
        {(history) => (
          <>
            <Overview {...history} isLive={isLive} />
            <Charts nodeId={history.state.selfId} />
            <NodeTable state={history.state} />
          </>
        )}
      </WhenLoaded>
    </ViewPage>
  );
}

/** For the time that another view is open. It is a component so that its polls render nothing else again. */
export function ChartRecorder(): null {
  useChartRecording();
  return null;
}

/** The picture with its alarms and events, for other views. */
export function LiveCluster(): VNode {
  const polled = useCluster();
  return (
    <WhenLoaded polled={polled}>
      {(history) => <Overview {...history} isLive={polled.error === undefined} />}
    </WhenLoaded>
  );
}

function Overview({ state, events, isLive }: ClusterTimeline & { readonly isLive: boolean }): VNode {
  return (
    <div class={isLive ? "overview" : "overview outdated"}>
      <Card title="Replication">
        <Picture state={state} />
        <ul class="legend log-legend" aria-label="Legend">
          <li class="span">The last {formatCount(state.span)} log entries:</li>
          <li class="applied">applied</li>
          <li class="stored">in the log</li>
          <li>missing</li>
        </ul>
      </Card>
      <div class="stack">
        <AlarmsPanel state={state} />
        <Events events={events} />
      </div>
    </div>
  );
}
