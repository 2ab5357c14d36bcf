/**
 * @module
 * The Cluster view.
 */

import type { VNode } from "preact";
import { Page } from "../../ui/index.ts";

export function ClusterView(): VNode {
  return <Page title="Cluster" />;
}
