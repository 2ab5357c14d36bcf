/**
 * @module
 * Builds the OpenAPI document from the route table and the descriptions of its endpoints.
 */

import { STATUS_CODES } from "node:http";
import type { AccessScope } from "../../service/auth/access.ts";
import { problemType } from "../exchange/problem.ts";
import { details, generalDetails } from "./details.ts";
import { type MediaSchemas, operations } from "./operations.ts";
import { common, parameters, responseHeaders } from "./parameters.ts";
import { ref, schemas, text } from "./schemas.ts";

export interface ListedEndpoint {
  readonly path: string;
  readonly method: string;
  readonly scope: AccessScope | "none";
}

const permissions: Readonly<Record<ListedEndpoint["scope"], string>> = {
  none: "Needs no token.",
  data: "Needs a token with permission for the keys that it accesses, if the node requires tokens.",
  observe: "Needs the observe permission, if the node requires tokens.",
  admin: "Needs the admin permission, if the node requires tokens.",
};

/** Has the endpoints that are described. The console's files are not part of the API. */
export function openApiDocument(endpoints: readonly ListedEndpoint[]): object {
  const paths: Record<string, Record<string, object>> = {};
  for (const endpoint of endpoints) {
    const template = templateOf(endpoint.path);
    const operation = operationOf(endpoint, template);
    if (operation !== undefined) paths[template] = { ...paths[template], [endpoint.method.toLowerCase()]: operation };
  }
  return {
    openapi: "3.1.0",
    info: { title: "Balsa", version: "1", description: generalDetails.trim() },
    servers: [{ url: "/" }],
    security: [{ token: [] }, {}],
    paths,
    components: {
      schemas,
      parameters: mapValues(parameters, (_, name) => parameterOf(name)),
      headers: mapValues(responseHeaders, ([schema, description]) => ({ description, schema })),
      responses: {
        Redirect: { description: "With redirect: another node leads", headers: headersOf(["Location"]) },
        Problem: {
          description: "An error",
          headers: headersOf([
            "Balsa-Cluster-Id",
            "Balsa-Revision",
            "ETag",
            "Retry-After",
            "WWW-Authenticate",
            "Balsa-Directory",
          ]),
          content: contentOf({ [problemType]: ref("Problem") }),
        },
      },
      securitySchemes: { token: { type: "http", scheme: "bearer" } },
    },
  };
}

/** `/lease/:id` is `/lease/{id}`. A key may contain slashes, which a client may also percent-encode. */
export function templateOf(path: string): string {
  return path
    .replace("/queue/:id", "/queue/{name}")
    .replace(":id", "{id}")
    .replace("/_geecache/*", "/_geecache/{group}/*")
    .replace("*", "{key}");
}

function operationOf({ path, method, scope }: ListedEndpoint, template: string): object | undefined {
  const operation = operations[`${method} ${path}`];
  if (operation === undefined) return undefined;
  const { summary, body, responses } = operation;
  const inPath = [...template.matchAll(/\{(\w+)\}/g)].map(([, name]) => name);
  const shared = new Set([...(operation.parameters ?? []), ...(scope === "none" ? [] : common)]);
  const ofReads = shared.has("max-age") ? ["Balsa-Revision", "Balsa-Age-Ms"] : [];
  const headers = headersOf([...ofReads, ...(operation.headers ?? []), "Balsa-Cluster-Id", "Balsa-Time"]);
  return {
    operationId: idOf(summary),
    summary,
    description: `${permissions[scope]}\n${details[`${method} ${path}`] ?? ""}`.trim(),
    ...(scope === "none" && { security: [] }),
    parameters: [
      ...inPath.map((name) => ({ name, in: "path", required: true, schema: text })),
      ...[...shared].map((name) =>
        name === operation.required
          ? { ...parameterOf(name), required: true }
          : { $ref: `#/components/parameters/${name}` },
      ),
    ],
    ...(body !== undefined && { requestBody: { required: true, content: contentOf(body) } }),
    responses: {
      ...mapValues(responses, (content, status) => ({
        description: STATUS_CODES[status],
        headers,
        content: contentOf(content),
      })),
      ...(shared.has("redirect") && { 307: { $ref: "#/components/responses/Redirect" } }),
      default: { $ref: "#/components/responses/Problem" },
    },
  };
}

/** "Read a key" is `readKey`. An id has only letters and digits, since generators name their methods after it. */
function idOf(summary: string): string {
  return summary
    .toLowerCase()
    .replaceAll(/ (?:a|the|this)\b/g, "")
    .replaceAll(/[^a-z\d]+([a-z\d]?)/g, (_, letter: string) => letter.toUpperCase());
}

function parameterOf(name: string): object {
  const [schema, description] = parameters[name] ?? [];
  return { name, in: isHeader(name) ? "header" : "query", description, schema };
}

/** A header's name is capitalized, except for those of W3C Trace Context. */
export function isHeader(name: string): boolean {
  return /^(?:[A-Z]|trace)/.test(name);
}

function headersOf(names: readonly string[]): object {
  return Object.fromEntries(names.map((name) => [name, { $ref: `#/components/headers/${name}` }]));
}

function contentOf(content: MediaSchemas): object | undefined {
  return Object.keys(content).length === 0 ? undefined : mapValues(content, (schema) => ({ schema }));
}

function mapValues<Value>(record: Readonly<Record<string, Value>>, map: (value: Value, key: string) => object): object {
  return Object.fromEntries(Object.entries(record).map(([key, value]) => [key, map(value, key)]));
}
