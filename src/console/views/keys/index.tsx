/**
 * @module
 * The Keys view.
 */

import type { VNode } from "preact";
import { Page } from "../../ui/index.ts";

export function KeysView(): VNode {
  return <Page title="Keys" />;
}
