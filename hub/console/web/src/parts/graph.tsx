import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";

/** from and to name descendants by their data-node. */
export type Edge = { from: string; to: string; dashed?: boolean };

/**
 * Draws arrows between boxes that the browser lays out from left to right. The boxes are text, and
 * say in words what the arrows show.
 */
export function Graph({ name, edges, children }: { name: string; edges: Edge[]; children: ComponentChildren }) {
  const sheet = useRef<HTMLDivElement>(null);
  const [paths, setPaths] = useState({ solid: "", dashed: "" });
  useLayoutEffect(() => {
    const draw = () => {
      const curves = (dashed: boolean) => edges.flatMap((edge) => (Boolean(edge.dashed) === dashed ? curve(sheet.current!, edge) : [])).join("");
      const now = { solid: curves(false), dashed: curves(true) };
      if (now.solid !== paths.solid || now.dashed !== paths.dashed) setPaths(now);
    };
    const observer = new ResizeObserver(draw);
    observer.observe(sheet.current!);
    return () => observer.disconnect();
  });
  return (
    <div class="graph" role="group" aria-label={name} tabIndex={0}>
      <div ref={sheet}>
        <svg class="edges" aria-hidden="true">
          <path d={paths.solid} />
          <path d={paths.dashed} class="dashed" />
        </svg>
        {children}
      </div>
    </div>
  );
}

function curve(sheet: HTMLElement, edge: Edge): string {
  const [from, to] = [edge.from, edge.to].map((name) => sheet.querySelector(`[data-node="${CSS.escape(name)}"]`)?.getBoundingClientRect());
  if (!from || !to) return "";
  const origin = sheet.getBoundingClientRect();
  const [x1, y1] = [from.right - origin.left, from.top + from.height / 2 - origin.top];
  const [x2, y2] = [to.left - origin.left - 2, to.top + to.height / 2 - origin.top];
  const bend = Math.min(Math.abs(x2 - x1) / 2, 60);
  return `M${x1} ${y1}C${x1 + bend} ${y1} ${x2 - bend} ${y2} ${x2} ${y2}m-6-5 6 5-6 5`;
}
