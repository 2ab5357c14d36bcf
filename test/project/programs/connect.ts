/**
 * @module
 * The start of a program whose examples assume a client.
 */

/** The program's arguments are the endpoints. */
export const connect: string = `
  import { BalsaClient } from "balsa/client";
  await using client = new BalsaClient({ endpoints: process.argv.slice(2) });`;
