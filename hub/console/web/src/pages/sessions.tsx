// Terminal sessions for a second person: approve, watch, end, and play again.
import type { TerminalSession } from "api-types";
import { useEffect, useRef, useState } from "preact/hooks";
import { Collection } from "../hub/collection";
import { door, pause } from "../hub/doors";
import { may } from "../hub/permissions";
import { lines, request, tripod } from "../hub/request";
import { moment, t } from "../language";
import type { Health } from "../model/health";
import { newestFirst } from "../model/survey";
import { Dialog, Field } from "../parts/form";
import { Card, Facts, FilteredTable, Missing, Page, type Column } from "../parts/layout";
import { Problem, Said, State } from "../parts/state";
import { to } from "../route";
import type { Terminal as Screen } from "../tools";

const sessions = new Collection<TerminalSession>(`${tripod}/terminalsessions?`);

/** A replay leaves out what a longer pause has beyond this, in seconds. */
const longestPause = 2;

function sessionHealth({ status }: TerminalSession): Health {
  const states: Record<string, Health> = {
    Approved: { tone: "good", label: t("Approved", "已批准") },
    Running: { tone: "busy", label: t("Open now", "进行中") },
    Ended: { tone: "unknown", label: t("Ended", "已结束") },
  };
  return states[status?.phase ?? ""] ?? { tone: "ask", label: t("Awaiting approval", "等待审批") };
}

const placeOf = ({ spec }: TerminalSession) => [spec.cluster, spec.namespace, spec.pod].filter(Boolean).join(" / ");
const whoOf = ({ spec }: TerminalSession) => [spec.impersonator, spec.user, spec.as].filter(Boolean).join(" → ");
/** Quotes show where an argument ends, and what is not a plain letter in it. */
const programOf = ({ spec }: TerminalSession) =>
  spec.command?.map((word) => (/^[\w@%+=:,./-]+$/.test(word) ? word : JSON.stringify(word))).join(" ") ?? spec.path ?? spec.way;

/** All that an approver agrees to. */
function Asked({ session }: { session: TerminalSession }) {
  const { way, input, pipedInput, container, image, debugger: given, maxDuration } = session.spec;
  return (
    <Facts
      of={[
        [t("Who", "操作人"), whoOf(session)],
        [t("Where", "位置"), [placeOf(session), container].filter(Boolean).join(" / ")],
        [t("Command", "命令"), <code>{programOf(session)}</code>],
        [t("Method", "方式"), `${way} · ${input ? t("can type", "可输入") : t("cannot type", "不可输入")}`],
        [
          t("Piped input", "管道输入"),
          pipedInput && (pipedInput === "Recorded" ? t("recorded", "已记录") : t("only its size is recorded", "仅记录大小")),
        ],
        [t("Image", "镜像"), image],
        [t("Added container", "新增容器"), given && <code>{given}</code>],
        [t("Maximum duration", "最长时间"), maxDuration],
      ]}
    />
  );
}

export function Sessions() {
  const columns: Column<TerminalSession>[] = [
    [t("Session", "会话"), ({ metadata }) => <a href={to(["audit", "terminals", metadata.name])}>{metadata.name}</a>],
    [t("State", "状态"), (session) => <State of={sessionHealth(session)} />],
    [t("When", "时间"), (session) => <time>{moment(session.metadata.creationTimestamp)}</time>],
    [t("Who", "操作人"), whoOf],
    [t("Where", "位置"), placeOf],
    [t("Command", "命令"), (session) => <code>{programOf(session)}</code>],
  ];
  const words = (session: TerminalSession) => `${session.metadata.name} ${session.spec.user} ${placeOf(session)} ${programOf(session)}`;
  const empty = t("No session is recorded. Sessions are recorded under a TerminalPolicy.", "暂无会话记录。配置 TerminalPolicy 后会话才会被记录。");
  return <FilteredTable from={sessions} rows={sessions.all.sort(newestFirst)} columns={columns} words={words} empty={empty} />;
}

export function SessionPage({ name }: { name: string }) {
  const [word, setWord] = useState<"approve" | "end">();
  const session = sessions.items?.get(name);
  if (!session) return <Missing name={name} among={sessions} />;
  const { phase = "Pending", ...status } = session.status ?? {};
  const labels = { approve: t("Approve", "批准"), end: phase === "Running" ? t("End the session", "终止会话") : t("Reject", "驳回") };
  const mayOnSession = (subresource: string) => may({ verb: "create", resource: "terminalsessions", subresource, name });
  const actions = (
    <>
      {phase !== "Ended" && mayOnSession("end") && <button onClick={() => setWord("end")}>{labels.end}</button>}
      {phase === "Pending" && mayOnSession("approve") && (
        <button class="primary" onClick={() => setWord("approve")}>
          {labels.approve}
        </button>
      )}
    </>
  );
  const say = ({ reason }: Record<string, string>) => request(`${tripod}/terminalsessions/${name}/${word}`, { body: { reason }, once: true });
  return (
    <Page title={name} up={[t("Terminal sessions", "终端会话"), "#/audit/terminals"]} state={sessionHealth(session)} actions={actions}>
      {word && (
        <Dialog
          title={`${session.spec.user}: ${programOf(session)}`}
          confirm={labels[word]}
          danger={word === "end"}
          act={say}
          close={() => setWord(undefined)}
        >
          <Asked session={session} />
          <Field name={t("Reason", "原因")}>
            <input name="reason" maxLength={200} />
          </Field>
        </Dialog>
      )}
      <Card title={t("Session", "会话")}>
        <Asked session={session} />
        <Facts
          of={[
            [t("Approved by", "批准人"), status.approver],
            [t("Started", "开始时间"), status.startedAt && moment(status.startedAt)],
            [t("Ended", "结束时间"), status.endedAt && `${moment(status.endedAt)} ${status.endedBy ?? ""}`],
            [t("Reason", "原因"), status.reason && <Said text={status.reason} />],
            [t("Not recorded", "未录制"), status.unrecorded && <Said text={status.unrecorded} />],
            [t("Digest of the recording", "录像摘要"), status.recording?.digest && <code>{status.recording.digest}</code>],
          ]}
        />
      </Card>
      {status.startedAt && <Recording name={name} live={phase === "Running"} />}
    </Page>
  );
}

/** Shows all that was recorded and what follows, or plays it at its own speed. */
function Recording({ name, live }: { name: string; live: boolean }) {
  const [wish, setWish] = useState({ timed: false });
  const [error, setError] = useState<unknown>();
  const box = useRef<HTMLDivElement>(null);
  useEffect(() => {
    const left = new AbortController();
    const path = `${tripod}/terminalsessions/${name}/log${live ? "?follow=true" : ""}`;
    setError(undefined);
    import("../tools")
      .then(({ openScreen }) => (left.signal.aborted ? undefined : play(openScreen(box.current!, false), path, wish.timed, left.signal)))
      .catch((failure: unknown) => left.signal.aborted || setError(failure));
    return () => left.abort();
  }, [name, wish, live && door.value]);
  const again = !live && (
    <button onClick={() => setWish({ timed: !wish.timed })}>
      {wish.timed ? t("Skip to the end", "跳到结尾") : t("Play from the start", "从头回放")}
    </button>
  );
  return (
    <Card title={live ? t("What the session shows now", "实时画面") : t("Recording", "录像")} aside={again}>
      <Problem error={error} />
      <div class="screen">
        <div ref={box} />
      </div>
    </Card>
  );
}

/** Marks each line of piped input, and removes the control characters that could hide it. */
const quotedInput = (text: string): string =>
  text
    .replace(/\n$/, "")
    .split("\n")
    .map((line) => `< ${line.replace(/\p{Cc}/gu, " ")}\r\n`)
    .join("");

/** Reads asciicast v2. */
async function play(screen: Screen, path: string, timed: boolean, left: AbortSignal) {
  left.addEventListener("abort", () => screen.dispose());
  const resize = (width = 80, height = 24) => screen.write("", () => screen.resize(Math.min(width || 80, 500), Math.min(height || 24, 200)));
  let shownUpTo = 0;
  for await (const some of lines(path, left)) {
    for (const line of some.filter(Boolean)) {
      const event = JSON.parse(line) as { width: number; height: number } | [at: number, code: string, data: string];
      if (!Array.isArray(event)) {
        resize(event.width, event.height);
        continue;
      }
      const [at, code, data] = event;
      if (timed) await pause(1000 * Math.min(at - shownUpTo, longestPause));
      if (left.aborted) return;
      shownUpTo = at;
      if (code === "o") screen.write(data);
      if (code === "i") screen.write(quotedInput(data));
      if (code === "r") resize(...(data.split("x").map(Number) as [number, number]));
    }
    await new Promise<void>((shown) => screen.write("", shown));
  }
}
