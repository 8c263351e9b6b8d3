import { t } from "../language";
import { Card, Table, type Column } from "./layout";
import { Said } from "./state";

type Finding = { object: string; message: string; command?: string };

export const findingColumns = (): Column<Finding>[] => [
  [t("Object", "对象"), (finding) => finding.object],
  [t("State", "状态"), (finding) => <Said text={finding.message} />],
  [t("Command", "命令"), (finding) => (finding.command ? <code>{finding.command}</code> : "–")],
];

/** A card of blockers or warnings, which is omitted if there are none. */
export function Findings({ title, of = [] }: { title: string; of: Finding[] | undefined }) {
  return of.length > 0 ? (
    <Card title={title}>
      <Table rows={of} columns={findingColumns()} pageSize={20} />
    </Card>
  ) : null;
}
