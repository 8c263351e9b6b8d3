import { many, t } from "../language";
import { outcome, worstFirst } from "../model/health";
import { checkName } from "../model/words";
import { Table, type Column } from "./layout";
import { Said, State } from "./state";

export type Check = { check: string; target?: string; result: string; message?: string };

/** What a preflight has found wrong, and behind a click what has passed. */
export function Checks({ of = [] }: { of: Check[] | undefined }) {
  const columns: Column<Check>[] = [
    [t("Result", "结果"), (c) => <State of={outcome(c.result)} />],
    [t("Check", "检查项"), (c) => checkName(c.check)],
    [t("Of", "对象"), (c) => <span class="name">{c.target}</span>],
    [t("The hub says", "Hub 说明"), (c) => <Said text={c.message} />],
  ];
  const passed = of.filter((c) => c.result === "Passed");
  const wrong = of.filter((c) => c.result !== "Passed").sort((a, b) => worstFirst(outcome(a.result), outcome(b.result)));
  return (
    <>
      {wrong.length > 0 && <Table rows={wrong} columns={columns} />}
      {passed.length > 0 && (
        <details>
          <summary>{t(`${many(passed.length, "check")} passed`, `${passed.length} 项检查通过`)}</summary>
          <Table rows={passed} columns={columns} />
        </details>
      )}
    </>
  );
}
