/**
 * @module
 * Replaces the commands that `dist/threads/client-commands.cjs` lacks. The binary runs those from `main.cjs`.
 */

throw new Error("this command is missing from `nodeCommands` in src/cli/main.ts");
