// Writes the TypeScript types of Tripod's kinds and of /v1 from the hub's own schemas, so that a
// field which the hub renames fails the console's type check.
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { parse } from "yaml";

const crds = "../../api/crds/";
const swagger = "../../../proto/hub/v1/hubhttp/hub.swagger.json";

/** Fields of the type google.protobuf.Duration that may be absent. OpenAPI describes them as plain strings. */
const durations = new Set(["rto", "rpoBound", "estimatedRto", "rtoObjective", "rpoObjective", "longestRto", "backupAge", "pause"]);

/** present says whether every answer has a property. */
function typeOf(schema, present) {
  if (schema.$ref) return schema.$ref.split("/").pop();
  if (schema.enum) return schema.enum.map((value) => JSON.stringify(value)).join(" | ");
  if (schema.type === "array") return `Array<${typeOf(schema.items, present)}>`;
  if (schema.properties) {
    const field = ([name, of]) => `${JSON.stringify(name)}${present(schema, name) ? "" : "?"}: ${typeOf(of, present)}`;
    return `{ ${Object.entries(schema.properties).map(field).join("; ")} }`;
  }
  if (schema.additionalProperties) return `Record<string, ${typeOf(schema.additionalProperties, present)}>`;
  return { string: "string", integer: "number", number: "number", boolean: "boolean" }[schema.type] ?? "unknown";
}

const lines = [
  `export type Metadata = { name: string; namespace?: string; uid: string; resourceVersion: string; creationTimestamp: string; generation?: number;
    labels?: Record<string, string>; annotations?: Record<string, string>; managedFields?: unknown };`,
];
for (const file of readdirSync(crds).filter((name) => name.endsWith(".yaml"))) {
  const { names, versions } = parse(readFileSync(crds + file, "utf8")).spec;
  const schema = versions[0].schema.openAPIV3Schema;
  schema.properties.metadata = { $ref: "Metadata" };
  lines.push(`export type ${names.kind} = ${typeOf(schema, (of, name) => of.required?.includes(name) || of.properties[name].$ref)};`);
}
for (const [name, schema] of Object.entries(JSON.parse(readFileSync(swagger, "utf8")).definitions)) {
  // The hub writes every field of /v1 but absent messages.
  lines.push(
    `export type ${name} = ${typeOf(schema, (of, field) => !of.properties[field].$ref && of.properties[field].format !== "date-time" && !durations.has(field))};`,
  );
}
mkdirSync(".build", { recursive: true });
writeFileSync(".build/api-types.ts", lines.join("\n") + "\n");
