// The buttons that approve and control a release order. Each dialog keeps the order as it was when the dialog opened,
// so the hub refuses the request if it would apply to a later stage, pause or order.
import type { ReleaseOrder } from "api-types";
import { useState } from "preact/hooks";
import { keyOf } from "../hub/collection";
import { person } from "../hub/login";
import { may, mayEdit } from "../hub/permissions";
import { request } from "../hub/request";
import { some, t } from "../language";
import { orderPath, pendingApproval, placementOf, releaseActions, type ReleaseAction } from "../model/releases";
import { Dialog } from "../parts/form";
import { Facts } from "../parts/layout";
import { ReleaseSummary } from "../parts/releasesummary";
import { Mark, Said } from "../parts/state";
import { Comment } from "./answer";

type Control = { label: string; effect: string; method: "pause" | "resume" | "abort"; body?: object; danger?: boolean };

function controlsOf({ status }: ReleaseOrder): Record<ReleaseAction, Control> {
  const withToken = { method: "resume", body: { resumeToken: status?.resumeToken } } as const;
  return {
    pause: {
      method: "pause",
      label: t("Pause", "暂停"),
      effect: t(
        "The order starts no further step. Its checks continue, and can still roll it back.",
        "发布单不再开始新的步骤。检查会继续，仍可能触发回滚。",
      ),
    },
    resume: { method: "resume", label: t("Resume", "继续发布"), effect: t("The order continues where it was paused.", "发布单从暂停处继续。") },
    continue: { ...withToken, label: t("Resume", "继续发布"), effect: t("The order continues with its next stage.", "发布单进入下一阶段。") },
    waive: {
      ...withToken,
      danger: true,
      label: t("Waive the checks", "豁免检查"),
      effect: t("The order continues although the checks that paused it have not passed.", "导致暂停的检查尚未通过，发布单仍将继续。"),
    },
    retry: {
      ...withToken,
      danger: true,
      label: t("Retry the migration", "重试迁移"),
      effect: t("The migration runs again. Its previous attempt may have made some changes.", "迁移将再次运行。上一次尝试可能已做出部分修改。"),
    },
    skip: {
      method: "resume",
      body: { skipUnavailable: true },
      danger: true,
      label: t("Skip unavailable clusters", "跳过不可用的集群"),
      effect: t(
        "The order stops waiting for unavailable clusters. They get their revisions without checks.",
        "发布单不再等待不可用的集群。这些集群将不经检查获得修订版本。",
      ),
    },
    abort: {
      method: "abort",
      danger: true,
      label: t("Abort", "中止"),
      effect: status?.pointOfNoReturn
        ? t(
            "The order ends without a rollback. Each cluster keeps its revision until the next order.",
            "发布单结束且不回滚。各集群保持现有修订版本，直到下一个发布单。",
          )
        : t("The order ends, and all clusters are rolled back. Migrations are not undone.", "发布单结束，所有集群回滚。迁移不会撤销。"),
    },
  };
}

export function ReleaseControls({ order }: { order: ReleaseOrder }) {
  const [chosen, choose] = useState<Control & { uid: string }>();
  const permitted = ({ method }: Control) =>
    mayEdit("releaseorders", order.metadata) &&
    (method !== "resume" || order.spec.applications.every((app) => mayEdit("placements", placementOf(order, app))));
  const controls = releaseActions(order).map((action) => controlsOf(order)[action]);
  return (
    <>
      {controls.filter(permitted).map((control) => (
        <button key={control.label} onClick={() => choose({ ...control, uid: order.metadata.uid })}>
          {control.label}
        </button>
      ))}
      {chosen && (
        <Dialog
          title={t(`Release order ${keyOf(order)}`, `发布单 ${keyOf(order)}`)}
          confirm={chosen.label}
          danger={Boolean(chosen.danger)}
          act={({ comment }) => request(`${orderPath(order)}:${chosen.method}`, { body: { ...chosen.body, uid: chosen.uid, comment } })}
          close={() => choose(undefined)}
        >
          <p>{chosen.effect}</p>
          <Comment />
        </Dialog>
      )}
    </>
  );
}

type Review = { order: ReleaseOrder; stage: string; approves: boolean };

export function ReleaseApproval({ order }: { order: ReleaseOrder }) {
  const [review, setReview] = useState<Review>();
  return (
    <>
      <PendingApproval order={order} open={setReview} />
      {review && <ReviewDialog {...review} close={() => setReview(undefined)} />}
    </>
  );
}

function PendingApproval({ order, open }: { order: ReleaseOrder; open: (review: Review) => void }) {
  const pending = pendingApproval(order);
  if (!pending) return null;
  const { stage, approvers = [], message } = pending.step;
  const { required = 1, groups = [] } = pending.policy;
  const [me, { requester, impersonator }] = [person.value?.username ?? "", order.spec];
  const own = me === requester || me === impersonator;
  const approver = !own && may({ verb: "approve", resource: "releaseorders", namespace: order.metadata.namespace, name: order.metadata.name });
  const who = groups.length > 0 ? t(`approvers in ${some(groups, 16)}`, `${some(groups, 16)} 组的审批人`) : t("any approver", "任一审批人");
  return (
    <section class="question ask">
      <Mark tone="ask" />
      <div class="stack">
        <h2>{t(`Stage ${stage} needs approval`, `阶段 ${stage} 需要审批`)}</h2>
        <Facts
          of={[
            [t("Waiting for", "等待"), who + t(`, but not ${requester}`, `（发起人 ${requester} 除外）`)],
            [t("Approvals", "已同意"), `${approvers.length} / ${required} ${some(approvers, 16)}`],
            [t("Not counted", "未计入"), message && <Said text={message} />],
          ]}
        />
        <div class="actions">
          {approver && !approvers.includes(me) && (
            <button class="primary" onClick={() => open({ order, stage, approves: true })}>
              {t("Approve", "批准")}
            </button>
          )}
          {approver && <button onClick={() => open({ order, stage, approves: false })}>{t("Reject", "驳回")}</button>}
          {own && <span>{t("You requested this release, so another user must approve it.", "您是发起人，须由他人批准。")}</span>}
        </div>
      </div>
    </section>
  );
}

function ReviewDialog({ order, stage, approves, close }: Review & { close: () => void }) {
  return (
    <Dialog
      title={t(`Stage ${stage}`, `阶段 ${stage}`)}
      confirm={approves ? t("Approve the stage", "批准该阶段") : t("Reject the stage", "驳回该阶段")}
      danger={!approves}
      act={({ comment }) =>
        request(`${orderPath(order)}:${approves ? "approve" : "reject"}`, { body: { stage, digest: order.status?.digest, comment } })
      }
      close={close}
    >
      <ReleaseSummary order={order} />
      {!approves && <p>{controlsOf(order).abort.effect}</p>}
      {!approves && (
        <p>{t("After an approver's rejection, these revisions cannot be released again.", "审批人驳回后，这些修订版本不能再次发布。")}</p>
      )}
      <Comment />
    </Dialog>
  );
}
