// Readiness for the loss of a region, and the progress of a recovery. Only the readiness needs a quorum.
import { led, silentSince } from "../hub/doors";
import { clusters } from "../hub/fleet";
import { usePoll } from "../hub/hooks";
import { tripod } from "../hub/request";
import { moment, some, t } from "../language";
import type { Health } from "../model/health";
import { outageHealth, regionReadiness, statementOf, type RegionComponent, type RegionDeclaration, type RegionStatus } from "../model/regions";
import { checkName } from "../model/words";
import { findingColumns, Findings } from "../parts/findings";
import { Card, Facts, Link, Page, Table, type Column } from "../parts/layout";
import { LossTable, statementFacts, zonedTime } from "../parts/regionloss";
import { Notice, Problem, Said, State, Waiting } from "../parts/state";

/** Each request makes the hub member read every Dataset, so a healthy fleet is polled less often. */
const pollInterval = (status: RegionStatus | undefined) => (status && !status.stale && !status.region ? 10_000 : 3000);

export function Regions() {
  const disconnected = silentSince.value !== undefined;
  const { value: status, error } = usePoll(`${tripod}/members/regions`, pollInterval, `${led.value} ${disconnected}`);
  const failing = disconnected || Boolean(error);
  const stale = status && (status.stale || failing || !led.value);
  return (
    <Page title={t("Regions", "区域")} state={stale ? { tone: "warn", label: t("Stale data", "数据已过时") } : undefined}>
      <Problem error={error} />
      {failing && (
        <Notice tone="unknown">
          {t("This page is not being updated. With an operator key, run:", "本页面未在更新。如有操作员密钥，请运行：")}{" "}
          <code>tripodctl region status --key FILE</code>
        </Notice>
      )}
      {status?.stale && <NoQuorum status={status} />}
      {status?.region && <Outage status={status} />}
      {led.value && !disconnected && <Readiness except={status?.region} />}
      {status ? <Components status={status} /> : !failing && <Waiting />}
    </Page>
  );
}

/** Links to this page while it is the only one that works. */
export const RegionsLink = () =>
  led.value || silentSince.value !== undefined ? null : (
    <a class="regions-link" href="#/regions">
      {t("Open Regions to see what is down", "打开“区域”页面查看故障范围")}
    </a>
  );

function NoQuorum({ status: { member, currentTime, region } }: { status: RegionStatus }) {
  const time = currentTime ? zonedTime(currentTime) : t("before its last start", "其上次启动之前");
  return (
    <Notice tone="warn">
      <strong>{t("The hub has no quorum", "Hub 没有多数派")}</strong>
      <p>
        {t(
          `This is the data of hub member ${member} from ${time}. Later changes are missing.`,
          `以下是 Hub 成员 ${member} 截至 ${time} 的数据，不含此后的变更。`,
        )}
      </p>
      {!region && (
        <p>
          {t(
            "This member has not detected the loss of another region. If only hub members are down, start them again, or follow the hub runbook.",
            "该成员未发现其他区域故障。如果只是 Hub 成员停止，请重新启动它们，或按 Hub 运维手册处理。",
          )}
        </p>
      )}
    </Notice>
  );
}

function Outage({ status }: { status: RegionStatus }) {
  const { region, run, declaration, stopTime, nextCommand } = status;
  const health = outageHealth(status);
  return (
    <>
      <Card title={t(`Region ${region}`, `区域 ${region}`)} aside={<State of={health} />}>
        <Said text={health.message} />
        {!run && <SplitBrainWarning status={status} />}
        <Facts
          of={[
            [t("Run", "任务"), run && <Link page="runs" name={run.name} />],
            [t("Next command", "下一条命令"), nextCommand && <code>{nextCommand}</code>],
          ]}
        />
        {!run && (
          <p class="quiet">
            {t(
              "Two operators sign the statement in tripodctl, each with their own key file. The console cannot sign, and never asks for a key.",
              "声明须由两名操作员在 tripodctl 中用各自的密钥文件签署。控制台不能签名，也不会索要密钥。",
            )}
          </p>
        )}
      </Card>
      <Findings
        title={run ? t("What the run waits for", "任务正在等待") : t("Why the region cannot be declared lost", "无法声明区域故障的原因")}
        of={status.blockers}
      />
      {declaration && <Declaration of={declaration} pending={!run} />}
      {stopTime && (
        <Card title={t("What each application could lose", "各应用可能丢失的数据")}>
          <p>
            {t(
              `These limits hold only if region ${region} had stopped by ${zonedTime(stopTime)}.`,
              `仅当区域 ${region} 在 ${zonedTime(stopTime)} 之前已停止时，以下上限才成立。`,
            )}
          </p>
          <LossTable of={status.datasets} />
        </Card>
      )}
      <Findings title={t("Affected while the power is off", "断电期间受影响的对象")} of={run?.warnings} />
    </>
  );
}

function SplitBrainWarning({ status: { region, member } }: { status: RegionStatus }) {
  return (
    <Notice tone="bad">
      <strong>{t("A false statement means two writers until first contact", "声明不实会导致双写，直至两地恢复连通")}</strong>
      <p>
        {t(
          `A cut link is not a loss. If region ${region} is still running, both regions will accept writes until they reach each other again. Region ${region} then stops, and what it has written in the meantime is taken out of service. Sign only if somebody has seen that the region is without power. It must stay off until it can reach hub member ${member}.`,
          `链路中断不等于区域故障。如果区域 ${region} 仍在运行，两个区域都会接受写入，直至恢复连通。届时区域 ${region} 将停止，其间写入的数据不再对外提供。只有在有人确认该区域已断电后才可签名。在能连接 Hub 成员 ${member} 之前，该区域必须保持断电。`,
        )}
      </p>
    </Notice>
  );
}

function Declaration({ of: declaration, pending }: { of: RegionDeclaration; pending: boolean }) {
  return (
    <Card title={pending ? t("Pending statement", "待生效的声明") : t("Signed statement", "已签署的声明")} aside={<code>{declaration.id}</code>}>
      <Facts
        of={[
          [t("Signed by", "签名人"), some(declaration.signers, 20)],
          [t("Expires", "到期时间"), pending && zonedTime(declaration.expireTime)],
          ...statementFacts(statementOf(declaration)),
        ]}
      />
    </Card>
  );
}

function Readiness({ except }: { except: string | undefined }) {
  if (!clusters.items || clusters.problem) return <Waiting error={clusters.problem} />;
  const regions = regionReadiness(clusters.all);
  if (regions.length < 2)
    return (
      <Notice tone="unknown">
        {t("To survive the loss of a region, the fleet needs clusters in two regions.", "要承受区域故障，至少需要在两个区域部署集群。")}
      </Notice>
    );
  return (
    <>
      {regions
        .filter(({ region }) => region !== except)
        .map((row) => (
          <Card
            key={row.region}
            title={t(`Could we lose region ${row.region} now?`, `现在能否承受区域 ${row.region} 故障？`)}
            aside={<State of={row} />}
          >
            <Facts of={[[t("Clusters", "集群"), some(row.clusters, 8)]]} />
            {row.risks.length > 0 && (
              <Table<(typeof row.risks)[number]>
                rows={row.risks}
                pageSize={10}
                columns={[[t("Check", "检查项"), (risk) => checkName(risk.check)], ...findingColumns()]}
              />
            )}
          </Card>
        ))}
    </>
  );
}

function Components({ status: { components, member, operators } }: { status: RegionStatus }) {
  const health = ({ reachable }: RegionComponent): Health =>
    reachable ? { tone: "good", label: t("Connected", "连通") } : { tone: "bad", label: t("Unreachable", "无法连接") };
  const columns: Column<RegionComponent>[] = [
    [t("Name", "名称"), ({ name }) => <span class="name">{name}</span>],
    [t("Kind", "类型"), ({ kind }) => (kind === "HubMember" ? t("Hub member", "Hub 成员") : t("Cluster", "集群"))],
    [t("Region", "区域"), ({ region }) => region],
    [t("State", "状态"), (component) => <State of={health(component)} />],
    [t("Last heartbeat", "最后心跳"), ({ lastContactTime }) => <time>{moment(lastContactTime)}</time>],
  ];
  return (
    <Card title={t("Hub members and clusters", "Hub 成员与集群")}>
      <Facts
        of={[
          [t("Reported by", "报告成员"), member],
          [t("Operators with a key", "持有密钥的操作员"), some(operators, 20) || t("none", "无")],
        ]}
      />
      <Table rows={[...components].sort((a, b) => Number(a.reachable) - Number(b.reachable))} columns={columns} pageSize={20} />
    </Card>
  );
}
