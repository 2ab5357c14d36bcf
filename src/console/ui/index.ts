/**
 * @module
 * The components and formatters that views share.
 */

export { Badge, Button, Checkbox, Field, Select, type Tone } from "./controls.tsx";
export { CopyButton } from "./copy-button.tsx";
export { Confirm, Dialog, Viewer } from "./dialog.tsx";
export { formatBytes, formatCount, formatDuration, formatRelative, formatTime, plural } from "./format.ts";
export { KeyText } from "./key-text.tsx";
export { Card, type Column, Facts, Page, Table, Tabs } from "./layout.tsx";
export { announce } from "./notices.tsx";
export { hrefOf, navigate, type Route, useRoute } from "./route.ts";
export { Empty, Forbidden, Loaded, Loading, Notice, Problem } from "./states.tsx";
export { visibleText } from "./visible-text.ts";
