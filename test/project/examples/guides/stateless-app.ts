/**
 * @module
 * An example of docs/guides/auto.md, word for word. A test runs it with the address of its own server.
 */

import { BalsaClient } from "balsa/client";

const client = new BalsaClient({ endpoints: ["10.0.0.1:8091"], secret: process.env.BALSA_SECRET });

export const balsa: { readonly client: BalsaClient } = { client };
