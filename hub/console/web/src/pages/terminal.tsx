// A terminal into a pod, by the WebSocket protocol of Kubernetes: the first byte of a message is its channel.
import { useEffect, useRef, useState } from "preact/hooks";
import { door } from "../hub/doors";
import { Refusal, request, socket } from "../hub/request";
import { t } from "../language";
import { Choice, Field, valuesOf } from "../parts/form";
import { Notice, Problem, Said } from "../parts/state";
import type { Terminal as Screen } from "../tools";

const channels = { input: 0, output: 1, errors: 2, status: 3, size: 4 };

export function Terminal({ pod, containers }: { pod: string; containers: string[] }) {
  const [container, setContainer] = useState(containers[0]!);
  const [asked, setAsked] = useState<{ path: string; at: string }>();
  const [end, setEnd] = useState<{ message?: string; error?: unknown }>();
  const box = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (!asked) return undefined;
    const left = new AbortController();
    setEnd(undefined);
    import("../tools")
      .then(({ openScreen }) => (left.signal.aborted ? undefined : converse(openScreen(box.current!, true), asked.path, left.signal)))
      .then(
        (message) => left.signal.aborted || setEnd({ message }),
        (error: unknown) => left.signal.aborted || setEnd({ error }),
      );
    return () => left.abort();
  }, [asked]);
  const open = (event: Event) => {
    event.preventDefault();
    const { command = "", typing } = valuesOf(event.currentTarget as HTMLFormElement);
    const words = command.match(/"[^"]*"|'[^']*'|\S+/g) ?? [];
    const query = new URLSearchParams({ container, stdin: String(Boolean(typing)), stdout: "true", tty: "true" });
    for (const word of words) query.append("command", word.replace(/^(["'])(.*)\1$/, "$2"));
    setAsked({ path: `${pod}/exec?${query}`, at: door.value.prefix });
  };
  const waits = end?.error instanceof Refusal && end.error.causes.find((cause) => cause.reason === "TerminalApprovalNeeded");
  return (
    <>
      <form class="query" onSubmit={open}>
        <Choice name={t("Container", "容器")} value={container} choose={setContainer} options={containers.map((one) => [one, one])} />
        <Field name={t("Command", "命令")}>
          <input name="command" defaultValue="sh" required autocomplete="off" />
        </Field>
        <label class="tick">
          <input type="checkbox" name="typing" defaultChecked />
          {t("With input", "允许输入")}
        </label>
        <button class="primary">{t("Open", "打开")}</button>
      </form>
      <p class="quiet">
        {t("Where a policy says so, the session is recorded. Shift+Tab leaves the terminal.", "如策略要求，会话将被录制。按 Shift+Tab 离开终端。")}
      </p>
      <div role="status">
        {waits && (
          <Notice tone="ask">
            {t(
              `Another user must approve the session ${waits.message}. Then open it again.`,
              `会话 ${waits.message} 须经他人批准，批准后请再次打开。`,
            )}
          </Notice>
        )}
        {asked && !end && asked.at !== door.value.prefix && (
          <Notice tone="warn">
            {t(
              "The hub member that serves this session responded slowly. If the terminal is frozen, open it again.",
              "承载此会话的 Hub 成员应答超时。如终端无响应，请重新打开。",
            )}
          </Notice>
        )}
        {end && !end.error && (
          <Notice tone="held">
            <strong>{t("The session has ended", "会话已结束")}</strong>
            <Said text={end.message} />
          </Notice>
        )}
      </div>
      {!waits && <Problem error={end?.error} />}
      <div class="screen" hidden={!asked || Boolean(end?.error)}>
        <div ref={box} class="typing" />
      </div>
    </>
  );
}

/** Ends with the reason that the other side has given. */
async function converse(screen: Screen, path: string, left: AbortSignal): Promise<string | undefined> {
  const line = socket(path, ["v5.channel.k8s.io", "v4.channel.k8s.io"]);
  let [opened, reason] = [false, undefined as string | undefined];
  const send = (channel: number, text: string) =>
    line.readyState === WebSocket.OPEN && line.send(Uint8Array.from([channel, ...new TextEncoder().encode(text)]));
  const tellSize = () => send(channels.size, JSON.stringify({ Width: screen.cols, Height: screen.rows }));
  left.addEventListener("abort", () => (line.close(), screen.dispose()));
  screen.onData((text) => send(channels.input, text));
  screen.onResize(tellSize);
  line.binaryType = "arraybuffer";
  line.onopen = () => ((opened = true), tellSize(), screen.focus());
  line.onmessage = ({ data }: MessageEvent<ArrayBuffer>) => {
    const [channel, content] = [new Uint8Array(data)[0], new Uint8Array(data).subarray(1)];
    if (channel === channels.output || channel === channels.errors) screen.write(content);
    if (channel === channels.status && content.length > 0) reason = (JSON.parse(new TextDecoder().decode(content)) as { message?: string }).message;
  };
  await new Promise((closed) => (line.onclose = closed));
  // A browser does not tell why a handshake was refused. The same request without it does.
  if (!opened && !left.aborted) await request(path, { once: true });
  return reason;
}
