import { signal } from "@preact/signals";

export const language = signal<"en" | "zh-CN">("en");

/** A text stands in both languages where it is used, so that neither can be missing. */
export const t = (english: string, chinese: string): string => (language.value === "en" ? english : chinese);

/** "1 cluster", "2 clusters". */
export const many = (count: number, one: string, more = `${one}s`): string => `${count.toLocaleString("en")} ${count === 1 ? one : more}`;

/** The first names, and how many others there are. */
export function some(names: readonly string[], most = 3): string {
  const shown = names.slice(0, most).join(t(", ", "、"));
  return names.length > most ? t(`${shown} and ${names.length - most} more`, `${shown} 等 ${names.length} 个`) : shown;
}

export function duration(seconds: number): string {
  const [minutes, hours] = [Math.floor(seconds / 60), Math.floor(seconds / 3600)];
  if (seconds < 120) return `${Number(seconds.toFixed(seconds < 10 ? 2 : 1))}\u00a0${t("s", "秒")}`;
  if (hours < 2) return t(`${minutes}\u00a0min`, `${minutes}\u00a0分钟`) + (seconds % 60 >= 1 ? ` ${duration(Math.floor(seconds % 60))}` : "");
  if (hours < 48)
    return t(`${hours}\u00a0h`, `${hours}\u00a0小时`) + (minutes % 60 ? t(` ${minutes % 60}\u00a0min`, ` ${minutes % 60}\u00a0分钟`) : "");
  return t(`${Math.floor(hours / 24)}\u00a0days`, `${Math.floor(hours / 24)}\u00a0天`);
}

const two = (n: number) => String(n).padStart(2, "0");

/** The time of day, in the browser's zone. */
export function clock(at: string | number): string {
  const d = new Date(at);
  return `${two(d.getHours())}:${two(d.getMinutes())}:${two(d.getSeconds())}`;
}

export const exactClock = (at: string | number): string => `${clock(at)}.${String(new Date(at).getMilliseconds()).padStart(3, "0")}`;

export function moment(at: string | number | undefined): string {
  if (at === undefined) return "–";
  const d = new Date(at);
  return `${d.getFullYear()}-${two(d.getMonth() + 1)}-${two(d.getDate())} ${clock(at)}`;
}

/** The browser's zone at a moment, as UTC+08:00. */
export function zone(at: string | number): string {
  const east = -new Date(at).getTimezoneOffset();
  return `UTC${east < 0 ? "-" : "+"}${two(Math.floor(Math.abs(east) / 60))}:${two(Math.abs(east) % 60)}`;
}
