/**
 * @module
 * The entry point of the web console. esbuild bundles it into `dist/console`.
 */

import { render } from "preact";
import { App } from "./app/app.tsx";
import { applyTheme, storedTheme } from "./app/theme.ts";

applyTheme(storedTheme());
render(<App />, document.getElementById("app") ?? document.body);
