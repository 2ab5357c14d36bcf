/**
 * @module
 * The navigation, and the view that the route names.
 */

import type { ComponentChildren, FunctionComponent, VNode } from "preact";
import { useEffect, useErrorBoundary } from "preact/hooks";
import { type SignedInUser, useSession } from "../api/index.ts";
import { Button, Empty, ProblemNotice, Tabs, useRoute } from "../ui/index.ts";
import { AdminView } from "../views/admin/index.tsx";
import { ChartRecorder, ClusterView } from "../views/cluster/index.tsx";
import { CoordinationView } from "../views/coordination/index.tsx";
import { KeysView } from "../views/keys/index.tsx";
import { PlaygroundView, useHasPlayground } from "../views/playground/index.tsx";
import { AppFrame } from "./frame.tsx";

interface View {
  readonly path: string;
  readonly title: string;
  readonly component: FunctionComponent;
}

const views: readonly View[] = [
  { path: "cluster", title: "Cluster", component: ClusterView },
  { path: "keys", title: "Keys", component: KeysView },
  { path: "coordination", title: "Coordination", component: CoordinationView },
  { path: "admin", title: "Administration", component: AdminView },
  { path: "playground", title: "Playground", component: PlaygroundView },
];

function firstPathOf({ observe }: SignedInUser): string {
  return observe ? "cluster" : "keys";
}

export function Views({ account }: { readonly account: ComponentChildren }): VNode {
  const { identity } = useSession();
  const [path = firstPathOf(identity)] = useRoute().path;
  const hasPlayground = useHasPlayground();
  const current = views.find((view) => view.path === path);
  useEffect(() => {
    document.title = `${current?.title ?? "Not found"} · Balsa`;
    scrollTo(0, 0);
  }, [current]);
  const tabs = views
    .filter((view) => view.path !== "playground" || hasPlayground)
    .map((view) => ({ href: `#/${view.path}`, text: view.title, isCurrent: view === current }));
  return (
    <AppFrame navigation={<Tabs label="Views" tabs={tabs} />} account={account}>
      {identity.observe && path !== "cluster" && <ChartRecorder />}
      {current === undefined ? (
        <Empty title="There is no such page">
          <a href="#/">Go to the start</a>
        </Empty>
      ) : (
        <Guarded key={current.path} view={current} />
      )}
    </AppFrame>
  );
}

/** Keeps the navigation working if a view throws. */
function Guarded({ view }: { readonly view: View }): VNode {
  const [error, retry] = useErrorBoundary((cause) => reportError(cause));
  if (error === undefined) return <view.component />;
  return (
    <div class="stack">
      <ProblemNotice error={error} />
      <div class="row">
        <Button onClick={retry}>Try again</Button>
      </div>
    </div>
  );
}
