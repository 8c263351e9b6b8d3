// The large libraries, in a file of their own that the map does not wait for.
import { FitAddon } from "@xterm/addon-fit";
import { Terminal } from "@xterm/xterm";
import { diffLines } from "diff";
import { parse, stringify } from "yaml";

export type { Terminal };

export const yamlOf = (object: unknown): string => stringify(object, { lineWidth: 0, indentSeq: false, version: "1.1", directives: false });

export const parseYAML = (text: string): unknown => parse(text, { version: "1.1" });

export type DiffLine = { sign: "+" | "-" | " "; text: string };

/** Compares the YAML of two objects line by line. */
export const diffOf = (before: unknown, after: unknown): DiffLine[] =>
  diffLines(yamlOf(before), yamlOf(after)).flatMap(({ added, removed, value }) =>
    value
      .replace(/\n$/, "")
      .split("\n")
      .map((text): DiffLine => ({ sign: added ? "+" : removed ? "-" : " ", text })),
  );

/** xterm.js makes its style sheets while it opens, and has no option for the nonce that the page's policy asks of them. */
function withNonce(open: () => void) {
  const [create, nonce] = [document.createElement.bind(document), document.querySelector("script")?.nonce];
  document.createElement = (tag: string) => Object.assign(create(tag), tag === "style" && { nonce });
  try {
    open();
  } finally {
    Reflect.deleteProperty(document, "createElement");
  }
}

/** A screen for typing fits its box. One for watching has the size that the recording names. */
export function openScreen(box: HTMLElement, typing: boolean): Terminal {
  const screen = new Terminal({
    disableStdin: !typing,
    screenReaderMode: true,
    minimumContrastRatio: 4.5,
    fontFamily: getComputedStyle(box).fontFamily,
    fontSize: 14,
    theme: { background: "#0d1522" },
    linkHandler: { activate: () => undefined },
  });
  withNonce(() => screen.open(box));
  // Shift+Tab leaves the screen, so that the keyboard is never trapped.
  screen.attachCustomKeyEventHandler((event) => typing && !(event.key === "Tab" && event.shiftKey));
  if (typing) {
    const fit = new FitAddon();
    screen.loadAddon(fit);
    fit.fit();
    new ResizeObserver(() => box.isConnected && fit.fit()).observe(box);
  }
  return screen;
}
