/**
 * @module
 * Gives an adapter the link of its client without a public member, for what only a response's headers hold.
 */

import { badRequest } from "../support/call-error.ts";
import type { ClusterLink } from "./cluster-link.ts";

const links = new WeakMap<object, ClusterLink>();

export function setLinkOf(client: object, link: ClusterLink): void {
  links.set(client, link);
}

export function linkOf(client: object): ClusterLink {
  const link = links.get(client);
  if (link === undefined) throw badRequest("the client has to come from the same copy of Balsa as the adapter");
  return link;
}
