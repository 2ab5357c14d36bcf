/**
 * @module
 * The Administration view.
 */

import type { VNode } from "preact";
import { Page } from "../../ui/index.ts";

export function AdminView(): VNode {
  return <Page title="Administration" />;
}
