/**
 * @module
 * The components and formatters that views share.
 */

export {
  formatBytes,
  formatCount,
  formatDuration,
  formatRelative,
  formatTime,
  plural,
} from "../../client/inspect/format.ts";
export { Badge, Button, Checkbox, Field, Select, type Tone } from "./controls.tsx";
export { CopyButton } from "./copy-button.tsx";
export { Confirm, Dialog, showSuccess, Viewer } from "./dialog.tsx";
export { KeyText } from "./key-text.tsx";
export { Card, type Column, Facts, Table, Tabs, ViewPage } from "./layout.tsx";
export { showNotice } from "./notices.tsx";
export { hrefOf, navigate, useRoute, type ViewRoute } from "./route.ts";
export { Empty, Forbidden, Loading, Notice, ProblemNotice, WhenLoaded } from "./states.tsx";
export { visibleText } from "./visible-text.ts";
