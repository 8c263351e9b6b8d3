// A person's word on a run: an answer to its question, or a word that steers it.
import type { RecoveryRun, RunQuestion } from "api-types";
import { useState } from "preact/hooks";
import { second } from "../hub/fleet";
import { person } from "../hub/login";
import { mayApprove } from "../hub/permissions";
import { request } from "../hub/request";
import { duration, some, t } from "../language";
import { attestationTexts, runTitle, stepName } from "../model/words";
import { Dialog, Field } from "../parts/form";
import { Facts } from "../parts/layout";
import { wayOf } from "../parts/runtable";
import { Mark, Said } from "../parts/state";

const attest = "attest-stopped";

/** Says one word, which counts once however often it is sent, and for no later run of the same name. */
export function useWord(run: RecoveryRun) {
  const [about] = useState(() => ({ uid: run.metadata.uid, requestId: crypto.randomUUID() }));
  return (verb: string, body: object) => request(`/v1/runs/${run.metadata.name}:${verb}`, { body: { ...about, ...body } });
}

const lossOf = ({ loss }: RunQuestion) =>
  loss &&
  (loss.unknown
    ? t("an unknown amount of writes", "数量未知的写入")
    : t(`up to ${duration(Number(loss.seconds))} of writes`, `最多 ${duration(Number(loss.seconds))}内的写入`));

export function Question({ run, question }: { run: RecoveryRun; question: RunQuestion }) {
  // The dialog keeps the question as it was read: a yes accepts that loss, and the hub refuses it for a greater one.
  const [answering, setAnswering] = useState<{ yes: boolean; question: RunQuestion }>();
  const { requiredCount, agreed, groups, step } = question;
  const [me, requester] = [person.value?.username ?? "", run.spec.requester];
  const approver = mayApprove(run.metadata.name);
  const who = groups.length > 0 ? t(`approvers in ${some(groups)}`, `${some(groups)} 组的审批人`) : t("any approver", "任一审批人");
  const since = step === "approve" ? run.status?.timeline?.awaitingSince : undefined;
  const remarks = run.status?.answers?.find((answers) => answers.step === step)?.remarks;
  return (
    <section class="question ask">
      <Mark tone="ask" />
      <div class="stack">
        <h2>{step === attest ? attestationTexts(run).question : t("Approve this run?", "是否批准继续执行？")}</h2>
        <Said text={question.text} />
        <Facts
          of={[
            [t("Change", "变更单号"), run.spec.changeNumber],
            [t("Reason", "原因"), run.spec.reason],
            [t("May lose", "可能丢失"), question.loss && <strong>{lossOf(question)}</strong>],
            [t("Waiting for", "等待"), who + (requester ? t(`, but not ${requester}`, `（发起人 ${requester} 除外）`) : "")],
            [t("Approvals", "已同意"), `${agreed.length} / ${requiredCount} ${some(agreed, 9)}`],
            [t("Has waited", "已等待"), since && <Elapsed since={since} />],
            [t("Not counted", "未计入"), remarks && <Said text={remarks.join("; ")} />],
          ]}
        />
        <div class="actions">
          {approver && me !== requester && !agreed.includes(me) && (
            <button class="primary" onClick={() => setAnswering({ yes: true, question })}>
              {step === attest ? t("Confirm", "确认") : t("Approve", "批准")}
            </button>
          )}
          {step !== attest && (approver || me === requester) && (
            <button onClick={() => setAnswering({ yes: false, question })}>{t("Reject", "驳回")}</button>
          )}
          {me === requester && <span>{t("You requested this run, so another user must approve it.", "您是发起人，须由他人批准。")}</span>}
        </div>
      </div>
      {answering && <AnswerDialog run={run} {...answering} close={() => setAnswering(undefined)} />}
    </section>
  );
}

const Elapsed = ({ since }: { since: string }) => <>{duration(Math.max(0, Math.round((second.value - Date.parse(since)) / 1000)))}</>;

function AnswerDialog({ run, question, yes, close }: { run: RecoveryRun; question: RunQuestion; yes: boolean; close: () => void }) {
  const say = useWord(run);
  const oath = question.step === attest;
  const act = ({ comment, poweredOff }: Record<string, string>) =>
    say(yes ? "approve" : "reject", { step: question.step, comment, poweredOff, acceptLoss: yes ? question.loss : undefined });
  const confirm = yes ? t("Approve the run", "批准任务") : t("Reject the run", "驳回任务");
  return (
    <Dialog title={`${runTitle(run)} · ${wayOf(run)}`} confirm={confirm} danger={!yes || oath || Boolean(question.loss)} act={act} close={close}>
      <Said text={question.text} />
      {yes && question.loss && (
        <label class="consent">
          <input type="checkbox" required />
          {t(`I accept the loss of ${lossOf(question)}.`, `我接受丢失${lossOf(question)}。`)}
        </label>
      )}
      {oath && (
        <>
          <Field name={attestationTexts(run).field}>
            <input name="poweredOff" required autocomplete="off" />
          </Field>
          <label class="consent">
            <input type="checkbox" required />
            {attestationTexts(run).consent}
          </label>
        </>
      )}
      <Comment />
    </Dialog>
  );
}

export function SteerDialog({ run, step, close }: { run: RecoveryRun; step: string; close: () => void }) {
  const say = useWord(run);
  const effects: Record<string, string> = {
    pause: t("The run starts no new steps until it is resumed.", "任务不再开始新的步骤，直至有人让其继续。"),
    resume: t("The run resumes where it was paused.", "任务从暂停处继续执行。"),
    retry: t("The failed applications are retried.", "重试失败的应用。"),
    abortMaintenance: t(
      "The maintenance ends at once. The primaries stay where they are, and clients may return before the workloads run.",
      "维护立即结束。主库留在当前位置，流量可能在工作负载启动之前返回。",
    ),
    abortEvacuate: t(
      "The run ends without bringing the region back. The primaries stay where they are, and hub members that a recovery has excluded are not added again.",
      "任务将结束，但不会恢复该区域。主库留在当前位置，恢复 Hub 时被排除的成员不会重新加入。",
    ),
    abortMoveSlots: t(
      "The current move is rolled back, unless the target cell already owns its slots. Completed moves stay in effect.",
      "当前迁移将回退，除非目标单元已拥有这些槽位。已完成的迁移保持不变。",
    ),
    abort: t(
      "The run ends. A switchover in progress rolls back to its source. Completed steps are not undone.",
      "任务将结束。进行中的计划切换会回退到源端；已完成的步骤不会撤销。",
    ),
  };
  return (
    <Dialog title={runTitle(run)} confirm={stepName(step)} danger={step === "abort"} act={({ comment }) => say(step, { comment })} close={close}>
      <p>{effects[step + run.spec.action] ?? effects[step]}</p>
      <Comment />
    </Dialog>
  );
}

export function Comment() {
  return (
    <Field name={t(`Comment, recorded under the name ${person.value?.username}`, `备注（将以 ${person.value?.username} 的名义记录）`)}>
      <input name="comment" maxLength={200} autocomplete="off" />
    </Field>
  );
}
