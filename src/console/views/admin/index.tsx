/**
 * @module
 * The Administration view. It has only the sections that the token may use.
 */

import type { VNode } from "preact";
import { useSession } from "../../api/index.ts";
import { Forbidden, Page } from "../../ui/index.ts";
import { Backup } from "./backup.tsx";
import { CacheGroups } from "./cache-groups.tsx";
import { Members } from "./members.tsx";
import { Tokens } from "./tokens.tsx";

export function AdminView(): VNode {
  const { admin, observe } = useSession().identity;
  return (
    <Page
      title="Administration"
      description={observe && !admin && "Changes to the cluster need a token with the admin permission."}
    >
      {observe ? (
        <div class="stack admin">
          <Members />
          {admin && <Tokens />}
          <CacheGroups />
          {admin && <Backup />}
        </div>
      ) : (
        <Forbidden needs="the admin or the observe permission" />
      )}
    </Page>
  );
}
