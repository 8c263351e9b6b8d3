import type { ReleaseOrder } from "api-types";
import { keyOf } from "../hub/collection";
import { placements } from "../hub/fleet";
import { moment, t } from "../language";
import { placementOf } from "../model/releases";
import { Facts, Link } from "./layout";

/** What an order releases, for its page, its approvers and its report. */
export function ReleaseSummary({ order }: { order: ReleaseOrder }) {
  const { spec, status } = order;
  return (
    <Facts
      of={[
        [t("Release order", "发布单"), keyOf(order)],
        [t("Requested by", "发起人"), spec.impersonator ? `${spec.impersonator} → ${spec.requester}` : spec.requester],
        [t("Reason", "原因"), spec.reason],
        [
          t("Break-glass", "紧急越权"),
          spec.override && (
            <strong>
              {t(
                "Freeze windows, required approvals, rejections and earlier points of no return are ignored.",
                "忽略封网窗口、强制审批、驳回记录和以往的不可回退点。",
              )}
            </strong>
          ),
        ],
        [t("Applications", "应用"), spec.applications.map((app) => <Revision order={order} app={app} />)],
        [t("Started", "开始时间"), status?.startedAt && moment(status.startedAt)],
        [t("Ended", "结束时间"), status?.finishedAt && moment(status.finishedAt)],
        [t("Digest", "摘要"), status?.digest && <code>{status.digest}</code>],
      ]}
    />
  );
}

function Revision({ order, app }: { order: ReleaseOrder; app: ReleaseOrder["spec"]["applications"][number] }) {
  const { namespace, name } = placementOf(order, app);
  const stored = placements.items?.get(`${namespace}/${name}`)?.status?.release?.revisions?.find(({ digest }) => digest === app.digest);
  return (
    <div class="revision">
      <Link page="placements" name={`${namespace}/${name}`} />
      {t(`, revision ${app.revision}`, `，修订版本 ${app.revision}`)}
      {stored?.changes && <span class="said">{t(`Changes: ${stored.changes}`, `变更：${stored.changes}`)}</span>}
      {app.migrations?.map(({ name, job, compatibility }) => (
        <span class="said">
          {t(`Migration ${name} runs ${job.image}. `, `迁移 ${name} 运行 ${job.image}。`)}
          {compatibility === "PointOfNoReturn" && <strong>{t("Once it starts, no rollback is possible.", "一旦开始便无法回滚。")}</strong>}
        </span>
      ))}
    </div>
  );
}
