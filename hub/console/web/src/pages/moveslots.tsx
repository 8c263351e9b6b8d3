// The dialogs that start a move of slots. Each shows the plan from the hub's dry run.
import type { KeySpace, v1MoveSlots } from "api-types";
import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import { t } from "../language";
import { Choice, Field } from "../parts/form";
import { Facts } from "../parts/layout";
import { Ordering } from "./order";

type Props = { of: KeySpace; close: () => void };

const typingMilliseconds = 400;

const cellOptions = (k: KeySpace, ...roles: string[]) =>
  k.spec.cells.filter(({ role = "Keyed" }) => roles.includes(role)).map(({ name }): [string, string] => [name, name]);

function SlotDialog({
  of,
  close,
  title,
  selection,
  children,
}: Props & { title: string; selection: Partial<v1MoveSlots>; children: ComponentChildren }) {
  const moveSlots = { keySpace: `namespaces/${of.metadata.namespace}/keySpaces/${of.metadata.name}`, ...selection };
  return (
    <Ordering title={title} action="MoveSlots" order={{ moveSlots }} incomplete={selection.slots === ""} close={close}>
      {children}
      <Facts
        of={[
          [
            t("Write pause", "写入暂停"),
            t(
              "Only the moving slots pause. If the pause exceeds 10 s, the move is rolled back.",
              "仅迁移中的槽位暂停写入；暂停超过 10 秒将自动回退。",
            ),
          ],
          [t("Data loss", "数据损失"), t("None", "零丢失")],
          [t("Approvals", "审批"), of.spec.approvals && t("Required before the first write pause", "首次暂停写入前需要审批")],
        ]}
      />
    </Ordering>
  );
}

export function RebalanceDialog(props: Props) {
  return (
    <SlotDialog {...props} title={t("Rebalance the cells", "重新均衡各单元")} selection={{ rebalance: true }}>
      <p>
        {t(
          "Each cell gets the share of the slots that corresponds to its weight. Pinned keys do not move.",
          "各单元按权重获得相应比例的槽位。固定键不会迁移。",
        )}
      </p>
    </SlotDialog>
  );
}

export function DrainDialog(props: Props) {
  const options = cellOptions(props.of, "Keyed", "Draining");
  const [drainCell, setDrainCell] = useState(options.at(-1)?.[0] ?? "");
  return (
    <SlotDialog {...props} title={t("Drain a cell", "排空单元")} selection={{ drainCell }}>
      <Choice name={t("Cell to drain", "要排空的单元")} value={drainCell} choose={setDrainCell} options={options} />
      <p>
        {t(
          "The cell gets the role Draining, and its slots and pinned keys move to the other cells. The cell keeps running.",
          "该单元的角色将变为 Draining，其槽位和固定键迁往其他单元。单元本身继续运行。",
        )}
      </p>
    </SlotDialog>
  );
}

export function MoveDialog(props: Props) {
  const options = cellOptions(props.of, "Keyed");
  const [toCell, setToCell] = useState(options.at(-1)?.[0] ?? "");
  const [typed, setTyped] = useState("");
  const [settled, setSettled] = useState("");
  useEffect(() => {
    const timer = setTimeout(() => setSettled(typed), typingMilliseconds);
    return () => clearTimeout(timer);
  }, [typed]);
  return (
    <SlotDialog {...props} title={t("Move slots", "迁移槽位")} selection={{ slots: typed === settled ? typed.trim() : "", toCell }}>
      <Field name={t("Slots, such as 300-399,512", "槽位，例如 300-399,512")}>
        <input value={typed} onInput={(event) => setTyped(event.currentTarget.value)} required autocomplete="off" />
      </Field>
      <Choice name={t("Target cell", "目标单元")} value={toCell} choose={setToCell} options={options} />
    </SlotDialog>
  );
}
