import { many, t } from "../language";
import { outcome, readiness, worstFirst, type Assessed, type Check } from "../model/health";
import { checkName } from "../model/words";
import { Card, Table, type Column } from "./layout";
import { Said, State } from "./state";

/** Whether an application or a plan could move now. The hub's sentence is left out where it only repeats failed checks. */
export function Readiness({ title, of }: { title: string; of: Assessed }) {
  const [ready, checks] = [readiness(of), of.status?.preflight];
  const repeats = checks?.some(({ result, message }) => result === "Failed" && message && ready.message?.includes(message));
  return (
    <Card title={title} aside={<State of={ready} />}>
      {!repeats && <Said text={ready.message} />}
      <Checks of={checks} />
    </Card>
  );
}

/** What a preflight has found wrong, and behind a click what has passed. */
export function Checks({ of = [] }: { of: Check[] | undefined }) {
  const columns: Column<Check>[] = [
    [t("Result", "结果"), (c) => <State of={outcome(c.result)} />],
    [t("Check", "检查项"), (c) => checkName(c.check)],
    [t("Target", "对象"), (c) => <span class="name">{c.target}</span>],
    [t("Message", "Hub 说明"), (c) => <Said text={c.message} />],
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
