/**
 * @module
 * The Administration view. It has only the sections that the token may use.
 */

import type { VNode } from "preact";
import { useSession } from "../../api/index.ts";
import { Forbidden, ViewPage } from "../../ui/index.ts";
import { Backup } from "./backup.tsx";
import { CacheGroupsSection } from "./cache-groups.tsx";
import { MembersSection } from "./members.tsx";
import { TokensSection } from "./tokens.tsx";

export function AdminView(): VNode {
  const { admin, observe } = useSession().identity;
  return (
    <ViewPage
      title="Administration"
      description={observe && !admin && "Changes to the cluster need a token with the admin permission."}
    >
      {observe ? (
        <div class="stack admin">
          <MembersSection />
          {admin && <TokensSection />}
          <CacheGroupsSection />
          {admin && <Backup />}
        </div>
      ) : (
        <Forbidden needs="the admin or the observe permission" />
      )}
    </ViewPage>
  );
}
