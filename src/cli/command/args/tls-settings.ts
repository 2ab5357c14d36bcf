/**
 * @module
 * Settings of TLS, for each of a node's two ports.
 */

import { tlsModes } from "../../../base/tls/mode.ts";
import type { Setting } from "./setting.ts";

export const tlsSettings: readonly Setting[] = [
  ...settingsOf("tls", "clients", "authorities of certificates that clients may show; none has to"),
  ...settingsOf("peer-tls", "other nodes", "authorities of the certificates of the nodes"),
];

function settingsOf(port: string, whom: string, authorities: string): readonly Setting[] {
  return [
    {
      name: port,
      type: "string",
      placeholder: "mode",
      choices: tlsModes,
      defaultText: `required with --${port}-cert, else off`,
      help: `TLS for ${whom}, or both TLS and plain connections on one port`,
    },
    {
      name: `${port}-cert`,
      type: "path",
      placeholder: "file",
      help: `this node's certificate for ${whom}, as PEM; read again when it is replaced`,
    },
    { name: `${port}-key`, type: "path", placeholder: "file", help: `the private key of --${port}-cert` },
    { name: `${port}-ca`, type: "path", placeholder: "file", help: authorities },
  ];
}
