/**
 * @module
 * Defines `balsa secret` and `balsa cert`: their subcommands, options and examples.
 */

import { type Command, Option } from "commander";
import { addSettings, listOption, outputOption, yesOption } from "../args/option.ts";
import type { Flags } from "../args/resolve.ts";
import { secretSetting } from "../args/settings.ts";
import type { CommandTable } from "../data/run-program.ts";
import { writeOut } from "../io/stdout.ts";
import type { CertCommandName } from "./cert-command.ts";

const initHelp = `
Writes ca.crt, which every node and client needs, and ca.key, which signs. Whoever has ca.key can make certificates that
your cluster trusts: keep it away from the nodes. A CA is never overwritten.

A CA of your own works under these file names, as PEM with an RSA, P-256 or P-384 key.

Example:
  balsa cert init`;

const nodeHelp = `
The certificate is for the node's port for clients and for its links to other nodes. It is always valid for localhost,
127.0.0.1 and ::1 too. Without --host, a certificate that is replaced keeps its hosts.

Writes files such as node-n1.crt and node-n1.key. The certificate never outlasts its CA. Only the node's user should be able
to read the key.

A node also takes certificates of your own, for TLS 1.2 or 1.3:
  - Files are PEM (UTF-8, or UTF-16 with a byte order mark) or DER, without a passphrase, and may hold intermediate
    certificates in any order. Keys are RSA, P-256, P-384, P-521 or Ed25519.
  - An intermediate CA works as ca.crt without its root, and only what it has issued is trusted. Some clients need the root.
  - Between nodes, the subject alternative names need the URI balsa://node/<id>, or else the host of --advertise-raft as a DNS
    name without a wildcard. No other member may then have this host, and a new host needs balsa member update.
  - A node does not start with another node's certificate. Instances of auto need the URI, but it may name any id.

Examples:
  balsa cert node n1 --host n1.example --host 10.0.0.1
  balsa cert node n1 --yes        (renews it)`;

const clientHelp = `
With it, a client identifies itself to nodes that ask for a certificate.

Writes files such as client-ci.crt and client-ci.key. The certificate never outlasts its CA.

Example:
  balsa cert client ci`;

const showHelp = `
Takes a file in PEM or DER, a directory, or the name of a node or a client in --dir. Without one, it lists all
certificates in --dir. Exits 1 if a file holds no certificate; an expired one is shown like any other.

The status is valid, expiring, expired or not-yet-valid, and does not change the exit code. No signature is verified.

Examples:
  balsa cert show
  balsa cert show certs/node-n1.crt`;

const secretHelp = `
One secret gives a cluster TLS and authentication on both ports. Anyone who has it is an admin: store it like a
private key.

Example:
  (umask 077; balsa secret > balsa.secret)`;

const caHelp = `
For curl and other clients that have a token instead of the secret. The certificate is not confidential. For a list of
secrets, it prints one certificate for each. Its outputs differ, but are equivalent.

A node's own certificate is renewed daily. It names the hosts of --http, --advertise-http and --allowed-host, the machine's
name, and loopback. On 0.0.0.0, it also names the machine's addresses at the node's start.

Example:
  balsa cert ca --secret-file balsa.secret > ca.crt`;

export const certCommands: CommandTable = { secret: addSecret, cert: addCert };

function addSecret(program: Command): void {
  program
    .command("secret")
    .description("print a new secret for a cluster")
    .addHelpText("after", secretHelp)
    .action(async () => {
      const { newSecret } = await import("../../base/tls/secret-credentials.ts");
      writeOut(`${newSecret()}\n`);
    });
}

function addCert(program: Command, exit: { code: number }): void {
  const cert = program.command("cert").description("make and show certificates for TLS");
  const days = new Option("--days <n>", "how long it is valid (default 3650 for a CA, else 365)");
  const add = (usage: string, description: string, help: string, options: readonly Option[]): void => {
    const command = cert.command(usage).description(description);
    for (const option of [...options, dirOption(), days, outputOption()]) command.addOption(option);
    const name = command.name() as CertCommandName;
    command.addHelpText("after", help).action(async () => {
      const { runCertCommand } = await import("./cert-command.ts");
      exit.code = await runCertCommand(name, command.args[0] ?? "", command.opts());
    });
  };
  const host = listOption("--host <name>", "a name or an IP address at which the node is reached (may be repeated)");
  const yes = yesOption("replace a certificate that exists");
  add("init", "create a certificate authority (CA), which signs all other certificates", initHelp, []);
  add("node <id>", "make a node's certificate", nodeHelp, [host, yes]);
  add("client <name>", "make a client's certificate", clientHelp, [yes]);
  cert
    .command("show [file]")
    .description("print the names, hosts and expiry of certificates")
    .addOption(dirOption())
    .addOption(outputOption())
    .addHelpText("after", showHelp)
    .action(async (file: string | undefined, flags: Flags) => {
      const { showCertificates } = await import("./cert-show.ts");
      exit.code = showCertificates(file, flags);
    });
  addSettings(cert.command("ca").description("print the CA certificate of a cluster's secret"), [secretSetting])
    .addHelpText("after", caHelp)
    .action(async (flags: Flags) => {
      const { printSecretCa } = await import("./cert-command.ts");
      await printSecretCa(flags);
    });
}

function dirOption(): Option {
  return new Option("--dir <directory>", "where the CA and all certificates are").default("./certs");
}
