// Edits the spec of an application or a plan. The hub validates each draft in a dry run, and the dialog shows the resulting diff.
import type { Application, RecoveryPlan } from "api-types";
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { pause } from "../hub/doors";
import { useLoad } from "../hub/hooks";
import { request, tripod } from "../hub/request";
import { t } from "../language";
import { Dialog, Field } from "../parts/form";
import { Notice, Problem, Waiting } from "../parts/state";
import type { DiffLine } from "../tools";

const debounceMilliseconds = 300;
const contextLines = 3;

type Editable = { metadata: { generation?: number }; spec: unknown };
type EditProps = {
  title: string;
  path: string;
  /** The object when the dialog was opened, and as it is now. */
  original: Editable;
  current: Editable;
  /** Returns the new spec. draftKey changes whenever the result would. */
  draft: () => Promise<unknown>;
  draftKey: string;
  close: () => void;
  children: ComponentChildren;
};

function EditDialog({ title, path, original, current, draft, draftKey, close, children }: EditProps) {
  const patch = async () => [
    { op: "test", path: "/metadata/generation", value: original.metadata.generation },
    { op: "replace", path: "/spec", value: await draft() },
  ];
  const { value: diff, error } = useLoad(draftKey, async (signal) => {
    const [{ diffOf }] = await Promise.all([import("../tools"), pause(debounceMilliseconds)]);
    const result = await request<Editable>(`${path}?fieldValidation=Strict&dryRun=All`, { method: "PATCH", body: await patch(), signal });
    return diffOf(original.spec, result.spec);
  });
  const [changed, outdated] = [diff?.some((line) => line.sign !== " "), current.metadata.generation !== original.metadata.generation];
  const save = async () => request(`${path}?fieldValidation=Strict`, { method: "PATCH", body: await patch(), once: true });
  return (
    <Dialog title={title} confirm={t("Save", "保存")} disabled={!changed || outdated} act={save} close={close}>
      {children}
      <h3>{t("Changes", "变更内容")}</h3>
      {outdated ? (
        <Notice tone="warn">
          {t(
            "The object has been changed meanwhile. Copy your draft, and open the editor again.",
            "该对象已被修改。请复制您的草稿后重新打开编辑器。",
          )}
        </Notice>
      ) : error ? (
        <Problem error={error} />
      ) : diff && changed ? (
        <Diff lines={diff} />
      ) : (
        <p class="quiet">{diff ? t("Nothing is changed yet.", "尚无变更。") : t("Validating…", "正在校验…")}</p>
      )}
    </Dialog>
  );
}

function Diff({ lines }: { lines: DiffLine[] }) {
  const shown = (i: number) => lines.slice(Math.max(0, i - contextLines), i + contextLines + 1).some((line) => line.sign !== " ");
  const tones = { "+": "good", "-": "bad", " ": "" };
  return (
    <pre class="diff" lang="en">
      {lines.map(({ sign, text }, i) => (shown(i) ? <span class={tones[sign]}>{`${sign} ${text}`}</span> : i > 0 && shown(i - 1) && <span>…</span>))}
    </pre>
  );
}

export function ObjectivesDialog({ app, close }: { app: Application; close: () => void }) {
  const [original] = useState(app);
  const { objectives, drills } = original.spec;
  const [values, setValues] = useState({
    rto: String(objectives?.rtoSeconds ?? ""),
    rpo: String(objectives?.rpoSeconds ?? ""),
    schedule: drills?.schedule ?? "",
  });
  const seconds = (text: string) => (text === "" ? undefined : Number(text));
  const draft = async () => ({
    ...original.spec,
    objectives: values.rto || values.rpo ? { rtoSeconds: seconds(values.rto), rpoSeconds: seconds(values.rpo) } : undefined,
    drills: values.schedule.trim() ? { ...drills, schedule: values.schedule.trim() } : undefined,
  });
  const bind = (name: keyof typeof values) => ({
    value: values[name],
    onInput: (event: Event) => setValues({ ...values, [name]: (event.currentTarget as HTMLInputElement).value }),
  });
  const { namespace, name } = app.metadata;
  const title = t(`Objectives of ${namespace}/${name}`, `${namespace}/${name} 的恢复目标`);
  return (
    <EditDialog
      {...{ title, original, draft, close }}
      path={`${tripod}/namespaces/${namespace}/applications/${name}`}
      current={app}
      draftKey={JSON.stringify(values)}
    >
      <Field name={t("RTO in seconds", "RTO（秒）")}>
        <input type="number" min={1} {...bind("rto")} />
      </Field>
      <Field name={t("RPO in seconds", "RPO（秒）")}>
        <input type="number" min={0} {...bind("rpo")} />
      </Field>
      <Field name={t("Drill schedule (cron, in UTC)", "演练计划（cron，UTC）")}>
        <input type="text" placeholder="0 3 1 * *" {...bind("schedule")} />
      </Field>
    </EditDialog>
  );
}

export function PlanEditDialog({ plan, close }: { plan: RecoveryPlan; close: () => void }) {
  const [[original], [edited, setEdited]] = [useState(plan), useState<string>()];
  const { value: tools, error } = useLoad("tools", () => import("../tools"));
  if (!tools) return <Waiting error={error} />;
  const [text, { name }] = [edited ?? tools.yamlOf(original.spec), plan.metadata];
  const [title, draft] = [t(`Edit plan ${name}`, `编辑预案 ${name}`), async () => tools.parseYAML(text)];
  return (
    <EditDialog {...{ title, original, draft, close }} path={`${tripod}/recoveryplans/${name}`} current={plan} draftKey={text}>
      <Field name={t("Spec, in YAML", "Spec（YAML）")}>
        <textarea rows={14} wrap="off" spellcheck={false} value={text} onInput={(event) => setEdited(event.currentTarget.value)} />
      </Field>
      <p class="quiet">{t("Runs that have started keep the plan as it was.", "已开始的任务仍按原预案执行。")}</p>
    </EditDialog>
  );
}
