// The order in which a plan takes its applications.
import type { Application, RecoveryPlan } from "api-types";

type Selector = RecoveryPlan["spec"]["applications"];
/** after are the keys of the applications that this one depends on. */
export type Node = { key: string; after: string[] };
/** The wave of what no wave selects has no name. */
export type Wave<T extends Node> = { name: string | undefined; parallelism: number | undefined; nodes: T[] };

/** As ApplicationSelector.Selects in hub/api/v1alpha1. */
export function selects({ labelSelector, names = [] }: Selector, { metadata }: Application): boolean {
  if (names.some((one) => one.namespace === metadata.namespace && one.name === metadata.name)) return true;
  if (!labelSelector) return names.length === 0;
  const labels = new Map(Object.entries(metadata.labels ?? {}));
  const holds = ({ key, operator, values = [] }: { key: string; operator: string; values?: string[] }) => {
    const among = values.some((value) => value === labels.get(key));
    return { In: among, NotIn: !among, Exists: labels.has(key), DoesNotExist: !labels.has(key) }[operator] ?? false;
  };
  return (
    Object.entries(labelSelector.matchLabels ?? {}).every(([key, value]) => labels.get(key) === value) &&
    (labelSelector.matchExpressions ?? []).every(holds)
  );
}

export function wavesOf<T extends { key: string; app: Application }>(plan: RecoveryPlan, rows: T[]): Wave<T & Node>[] {
  const declared = plan.spec.waves ?? [];
  const waves: Wave<T & Node>[] = [...declared, undefined].map((wave) => ({ name: wave?.name, parallelism: wave?.parallelism, nodes: [] }));
  for (const row of rows.filter(({ app }) => selects(plan.spec.applications, app))) {
    const after = (row.app.spec.dependsOn ?? []).map(({ namespace, name }) => `${namespace}/${name}`);
    waves.at(declared.findIndex((wave) => selects(wave.applications, row.app)))!.nodes.push({ ...row, after });
  }
  return waves.filter((wave) => wave.name !== undefined || wave.nodes.length > 0);
}

/** Columns in which each node stands after all that it depends on. A circle is cut where it is met. */
export function columnsOf<T extends Node>(nodes: T[]): T[][] {
  const byKey = new Map(nodes.map((node) => [node.key, node]));
  const depths = new Map<string, number>();
  const depth = (key: string): number => {
    const node = byKey.get(key);
    if (node && !depths.has(key)) {
      depths.set(key, -1);
      depths.set(key, Math.max(-1, ...node.after.map(depth)) + 1);
    }
    return depths.get(key) ?? -1;
  };
  const columns: T[][] = [];
  for (const node of nodes) (columns[depth(node.key)] ??= []).push(node);
  return columns;
}
