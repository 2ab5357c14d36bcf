/**
 * @module
 * The light and dark themes. The console follows the system until the user chooses the other one.
 */

import { useEffect, useState } from "preact/hooks";
import { readStored, writeStored } from "./storage.ts";

export type Theme = "light" | "dark";

const prefersDark = matchMedia("(prefers-color-scheme: dark)");
const systemTheme = (): Theme => (prefersDark.matches ? "dark" : "light");

export function storedTheme(): Theme {
  const stored = readStored("localStorage", "theme");
  return stored === "light" || stored === "dark" ? stored : systemTheme();
}

/** A canvas cannot use CSS variables: it redraws on the window's `themechange` event. */
export function applyTheme(theme: Theme): void {
  document.documentElement.dataset["theme"] = theme;
  dispatchEvent(new Event("themechange"));
}

export function useTheme(): readonly [Theme, (theme: Theme) => void] {
  const [theme, setTheme] = useState(storedTheme);
  useEffect(() => applyTheme(theme), [theme]);
  useEffect(() => {
    const update = (): void => setTheme(storedTheme());
    prefersDark.addEventListener("change", update);
    return () => prefersDark.removeEventListener("change", update);
  }, []);
  const choose = (chosen: Theme): void => {
    writeStored("localStorage", "theme", chosen === systemTheme() ? undefined : chosen);
    setTheme(chosen);
  };
  return [theme, choose];
}
