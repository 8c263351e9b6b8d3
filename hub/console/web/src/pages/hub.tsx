// The hub's members and certificates.
import { members, second } from "../hub/fleet";
import { useRead } from "../hub/hooks";
import { tripod } from "../hub/request";
import { duration, moment, some, t } from "../language";
import type { Health } from "../model/health";
import type { Member } from "../model/survey";
import { Card, Page, Table, type Column } from "../parts/layout";
import { Notice, Said, State, Waiting } from "../parts/state";

/** As proto/hub/v1/admin.proto. Times are Unix seconds. */
type Certificate = { member: string; name: string; kind: string; notAfter: string; renewal: string; problem: string };

function memberHealth({ reachable, leader, voter, problems }: Member): Health {
  if (!reachable) return { tone: "bad", label: t("Unreachable", "无法连接") };
  const label = leader ? t("Leader", "主节点") : voter ? t("Follower", "从节点") : t("Non-voter", "无投票权");
  return { tone: problems.length > 0 ? "warn" : "good", label };
}

export function Hub() {
  const columns: Column<Member>[] = [
    [t("Member", "成员"), (member) => <span class="name">{member.name}</span>],
    [t("State", "状态"), (member) => [<State of={memberHealth(member)} />, member.problems.map((problem) => <Said text={problem} />)]],
    [t("Center", "数据中心"), (member) => <span class="name">{member.center}</span>],
    [t("Address", "地址"), (member) => <span class="name">{member.address}</span>],
    [t("Version", "版本"), (member) => member.version || "–"],
    [t("Store", "存储用量"), (member) => (member.reachable ? `${(Number(member.dbSizeBytes) / 2 ** 20).toFixed(1)} MiB` : "–")],
  ];
  return (
    <Page title="Hub">
      <Card title={t("Members", "成员")}>
        <Table
          rows={members.value?.members ?? []}
          columns={columns}
          empty={t("Listing members requires the role tripod:viewer.", "查看成员需要 tripod:viewer 角色。")}
        />
      </Card>
      <Card title={t("Certificates", "证书")}>
        <Certificates />
      </Card>
    </Page>
  );
}

function Certificates() {
  const minute = Math.floor(second.value / 60_000);
  const { value, error } = useRead<{ certificates: Certificate[]; silent: string[] }>(`${tripod}/members/certificates`, minute);
  if (!value) return <Waiting error={error} />;
  const validity = ({ notAfter, problem }: Certificate): Health => {
    const left = Number(notAfter) - minute * 60;
    return left > 0 ? { tone: problem ? "warn" : "good", label: duration(left - (left % 60)) } : { tone: "bad", label: t("Expired", "已过期") };
  };
  const columns: Column<Certificate>[] = [
    [t("Name", "名称"), (certificate) => certificate.name],
    [t("Kind", "类型"), (certificate) => <span class="name">{certificate.kind}</span>],
    [t("Valid for", "剩余有效期"), (certificate) => [<State of={validity(certificate)} />, <Said text={certificate.problem} />]],
    [t("Expires", "到期时间"), (certificate) => <time>{moment(Number(certificate.notAfter) * 1000)}</time>],
    [t("Renewal", "续期方式"), (certificate) => <Said text={certificate.renewal} />],
    [t("Reported by", "报告成员"), (certificate) => <span class="name">{certificate.member}</span>],
  ];
  const silent = some(value.silent);
  return (
    <>
      {silent && <Notice tone="warn">{t(`The certificates of ${silent} are missing: no response.`, `${silent} 无应答，其证书未包含在内。`)}</Notice>}
      <Table rows={value.certificates} columns={columns} />
    </>
  );
}
