// One object in one cluster. Its YAML comes from the view, so it is there for a lost cluster too.
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { door } from "../hub/doors";
import { useLoad, useRead } from "../hub/hooks";
import { lines, request } from "../hub/request";
import { moment, t } from "../language";
import { byName } from "../model/survey";
import { Choice } from "../parts/form";
import { Page, Table, Tabs } from "../parts/layout";
import { Notice, Problem, Said, State, Waiting } from "../parts/state";
import { queryOf, route, withQuery } from "../route";
import { Terminal } from "./terminal";

type Found = { metadata: { uid: string; managedFields?: unknown }; spec?: { containers?: { name: string }[] } };

const mostLogLines = 2000;

export function ObjectPage({ cluster, name }: { cluster: string; name: string }) {
  const { apiVersion = "v1", kind = "", resource = "", namespace, asOf, tab = "yaml" } = Object.fromEntries(route.value.query);
  // The address may come from anybody: its parts stay single parts of the path.
  const segments = (...parts: string[]) => parts.map((part) => `/${encodeURIComponent(part).replace(/^\.+$/, "-")}`).join("");
  const scope = namespace ? segments("namespaces", namespace) : "";
  const path = segments(apiVersion.includes("/") ? "apis" : "api", ...apiVersion.split("/", 2)) + scope + segments(resource, name);
  const [gateway, viewed] = [segments("clusters", cluster), `/fleet${path}${queryOf({ cluster, asOf })}`];
  const { value, error } = useLoad(viewed, async (signal) => {
    const [object, { yamlOf }] = await Promise.all([request<Found>(viewed, { signal }), import("../tools")]);
    delete object.metadata.managedFields;
    return { object, yaml: yamlOf(object) };
  });
  const containers = kind === "Pod" && !asOf ? (value?.object.spec?.containers ?? []).map((one) => one.name) : [];
  const tabs = [
    ["yaml", "YAML"],
    ["events", t("Events", "事件")],
    ...(containers.length > 0
      ? [
          ["logs", t("Logs", "日志")],
          ["terminal", t("Terminal", "终端")],
        ]
      : []),
  ];
  return (
    <Page title={`${kind} ${name}`} up={[t("Objects", "对象"), "#/objects"]}>
      <p class="quiet">{[cluster, namespace].filter(Boolean).join(" · ")}</p>
      {asOf && <Notice tone="held">{t(`As of ${moment(asOf)}`, `${moment(asOf)} 的状态`)}</Notice>}
      <Tabs name={kind} tabs={tabs.map(([one, label]) => [label!, withQuery({ tab: one }), one === tab])} />
      {!value ? (
        <Waiting error={error} />
      ) : tab === "events" ? (
        <Events path={`${gateway}/api/v1${scope}/events${queryOf({ fieldSelector: `involvedObject.uid=${value.object.metadata.uid}` })}`} />
      ) : tab === "logs" && containers.length > 0 ? (
        <Logs pod={gateway + path} containers={containers} />
      ) : tab === "terminal" && containers.length > 0 ? (
        <Terminal pod={gateway + path} containers={containers} />
      ) : (
        <pre class="text" tabIndex={0} role="region" aria-label="YAML">
          {value.yaml}
        </pre>
      )}
    </Page>
  );
}

type Event = { metadata: { creationTimestamp: string }; lastTimestamp?: string; type?: string; reason?: string; message?: string; count?: number };

function Events({ path }: { path: string }) {
  const { value, error } = useRead<{ items: Event[] }>(path);
  if (!value) return <Waiting error={error} />;
  const at = (event: Event) => event.lastTimestamp ?? event.metadata.creationTimestamp;
  return (
    <div class="card">
      <Table
        rows={value.items.toSorted((a, b) => byName(at(b), at(a)))}
        columns={[
          [t("When", "时间"), (event) => <time>{moment(at(event))}</time>],
          [t("Reason", "原因"), (event) => <State of={{ tone: event.type === "Warning" ? "warn" : "good", label: event.reason ?? "" }} />],
          [t("Message", "内容"), (event) => <Said text={event.message} />],
          [t("Times", "次数"), (event) => event.count ?? 1],
        ]}
      />
    </div>
  );
}

function Logs({ pod, containers }: { pod: string; containers: string[] }) {
  const [container, setContainer] = useState(containers[0]!);
  const [log, setLog] = useState<{ lines: string[]; ended?: boolean; error?: unknown }>({ lines: [] });
  const [attempt, setAttempt] = useState(0);
  const [box, atEnd] = [useRef<HTMLPreElement>(null), useRef(true)];
  useEffect(() => {
    const left = new AbortController();
    const follow = async () => {
      for await (const more of lines(`${pod}/log${queryOf({ container, follow: "true", tailLines: "500" })}`, left.signal)) {
        setLog((old) => ({ lines: old.lines.concat(more).slice(-mostLogLines) }));
      }
    };
    const end = (error?: unknown) => left.signal.aborted || setLog((old) => ({ ...old, ended: true, error }));
    setLog({ lines: [] });
    follow().then(end, end);
    return () => left.abort();
  }, [pod, container, attempt, door.value]);
  useLayoutEffect(() => void (atEnd.current && box.current?.scrollTo(0, box.current.scrollHeight)), [log]);
  const scrolled = ({ scrollTop, scrollHeight, clientHeight }: HTMLElement) => (atEnd.current = scrollHeight - scrollTop - clientHeight < 40);
  return (
    <>
      <div class="query">
        <Choice name={t("Container", "容器")} value={container} choose={setContainer} options={containers.map((one) => [one, one])} />
        {log.ended && <button onClick={() => setAttempt(attempt + 1)}>{t("The log has ended: read again", "日志已结束，重新读取")}</button>}
      </div>
      <Problem error={log.error} />
      <pre ref={box} class="text" tabIndex={0} role="region" aria-label={t("Logs", "日志")} onScroll={(event) => scrolled(event.currentTarget)}>
        {log.lines.join("\n")}
      </pre>
    </>
  );
}
