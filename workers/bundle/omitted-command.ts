/**
 * @module
 * Replaces the commands that a smaller bundle of the command line lacks. The binary runs those from a larger one.
 */

throw new Error("src/cli/main.ts has chosen a bundle that lacks this command");
