/**
 * @module
 * The Keys view: the keys of a prefix on one side, and the open key and live changes on the other.
 *
 * Above about 1000 changes or 4 MiB a second, it polls instead of following them. A comparison of versions shows up to
 * 400 changed lines, and no binary values. A deleted key is restored without a lease or expiry.
 *
 * The matches of a search follow only the user's own changes.
 */

import type { VNode } from "preact";
import { isLeaderless } from "../../api/connection.ts";
import { mayRead, useConnection, useSession } from "../../api/index.ts";
import { Button, Empty, navigate, useRoute, ViewPage } from "../../ui/index.ts";
import { LiveChanges } from "./changes.tsx";
import { NewKey } from "./editor.tsx";
import { KeyList } from "./key-list.tsx";
import { KeyPanel } from "./key-panel.tsx";
import { useLive } from "./live.ts";
import { keysHref, parseKeysRoute } from "./model/keys-route.ts";
import { formatHex } from "./model/value-text.ts";
import { Breadcrumbs } from "./prefix.tsx";

export function KeysView(): VNode {
  const { identity } = useSession();
  const route = parseKeysRoute(useRoute().params, identity);
  const live = useLive(route);
  const isStale = isLeaderless(useConnection());
  const { key, isNew } = route;
  const isReadable = mayRead(identity, route.prefix);
  const hasPanel = isNew || key !== undefined;
  const newKey = identity.write.length > 0 && (
    <Button kind={hasPanel ? "plain" : "primary"} onClick={() => navigate(keysHref({ ...route, isNew: true }))}>
      New key
    </Button>
  );
  return (
    <ViewPage title="Keys" description={isStale && "What is shown may be out of date."} actions={newKey}>
      <Breadcrumbs route={route} />
      <div class={hasPanel ? "keys has-panel" : "keys"}>
        <KeyList route={route} live={live} />
        <div class="stack">
          {hasPanel && (
            <a class="back" href={keysHref({ ...route, key: undefined, isNew: false })}>
              Back to the list
            </a>
          )}
          {isNew && <NewKey route={route} />}
          {!isNew && key !== undefined && <KeyPanel key={formatHex(key)} name={key} route={route} live={live} />}
          {isReadable && <LiveChanges route={route} live={live} />}
          {!isReadable && !hasPanel && identity.read.length > 0 && (
            <div class="card">
              <Empty title="Choose a prefix">Keys and live changes appear once one of your prefixes is open.</Empty>
            </div>
          )}
        </div>
      </div>
    </ViewPage>
  );
}
