import { effect } from "@preact/signals";
import "@xterm/xterm/css/xterm.css";
import { render } from "preact";
import { enter } from "./hub/login";
import { language } from "./language";
import { Shell } from "./shell";
import "./style/base.css";
import "./style/parts.css";
import "./style/map.css";
import "./style/chart.css";
import "./style/slots.css";
import "./style/print.css";

language.value = (localStorage.getItem("language") ?? navigator.language).startsWith("zh") ? "zh-CN" : "en";
effect(() => void (document.documentElement.lang = language.value));

// A new key, pasted into an open tab, changes only the part after the #.
addEventListener("hashchange", (event) => {
  if (new URL(event.newURL).hash.startsWith("#key=")) location.reload();
});

await enter();
render(<Shell />, document.getElementById("console")!);

// Fetched now, because the member that has served this page may be gone when they are needed.
void import("./tools");
