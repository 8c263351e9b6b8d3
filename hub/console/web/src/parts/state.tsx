import type { ComponentChildren } from "preact";
import { t } from "../language";
import type { Health, Tone } from "../model/health";

const circle = "M12 1a11 11 0 1 0 0 22 11 11 0 0 0 0-22Z";

/** Outline and sign differ for each tone, so that no state is told by colour alone. */
const shapes: Record<Tone, [outline: string, sign: string]> = {
  good: [circle, "m7 12.5 3.5 3.5 6.5-7.5"],
  bad: ["M7.4 1h9.2L23 7.4v9.2L16.6 23H7.4L1 16.6V7.4Z", "m8 8 8 8m0-8-8 8"],
  warn: ["M10.3 2.2a2 2 0 0 1 3.4 0l9.8 17.3a2 2 0 0 1-1.7 3H2.2a2 2 0 0 1-1.7-3Z", "M12 9v5m0 4v.1"],
  ask: ["M3 1h18a2 2 0 0 1 2 2v14a2 2 0 0 1-2 2h-9l-6 5v-5H3a2 2 0 0 1-2-2V3a2 2 0 0 1 2-2Z", "M9 7.5c0-3.5 6-3.5 6 0 0 2-3 2-3 4m0 3.8v.1"],
  busy: ["M1 3h14l8.5 9-8.5 9H1Z", "M6 12h10m-4-4 4 4-4 4"],
  held: ["M4 2h16a2 2 0 0 1 2 2v16a2 2 0 0 1-2 2H4a2 2 0 0 1-2-2V4a2 2 0 0 1 2-2Z", "M9.5 8v8m5-8v8"],
  unknown: [circle, "M8 12h8"],
};

export function Mark({ tone }: { tone: Tone }) {
  return (
    <svg class={`mark ${tone}`} viewBox="0 0 24 24" aria-hidden="true">
      <path class="outline" d={shapes[tone][0]} />
      <path class="sign" d={shapes[tone][1]} />
    </svg>
  );
}

export function State({ of }: { of: Health }) {
  return (
    <span class={`state ${of.tone}`}>
      <Mark tone={of.tone} />
      {of.label}
    </span>
  );
}

/** A sentence of the hub, which speaks English. Backquotes enclose commands. */
export function Said({ text }: { text: string | undefined }) {
  return text ? (
    <span class="said" lang="en">
      {text.split("`").map((part, i) => (i % 2 ? <code>{part}</code> : part))}
    </span>
  ) : null;
}

export function Notice({ tone, children }: { tone: Tone; children: ComponentChildren }) {
  return (
    <div class={`notice ${tone}`}>
      <Mark tone={tone} />
      <div>{children}</div>
    </div>
  );
}

export function Problem({ error }: { error: unknown }) {
  if (!error) return null;
  const refused = error instanceof Error && "status" in error && error.status === 403;
  return (
    <div role="alert">
      <Notice tone={refused ? "held" : "bad"}>
        <strong>{refused ? t("Not allowed", "无权限") : t("That did not work", "操作未成功")}</strong>
        <Said text={error instanceof Error ? error.message : String(error)} />
      </Notice>
    </div>
  );
}

/** Stands where an answer is missing. */
export const Waiting = ({ error }: { error?: unknown }) => (error ? <Problem error={error} /> : <p class="quiet">{t("Reading…", "正在读取…")}</p>);
