// The console's navigation. The pages that an outage needs are links, and the others are in menus.
import { t } from "../language";

type Pages = Record<string, string>;

const direct = (): Pages => ({ "": t("Map", "总览"), applications: t("Applications", "应用"), runs: t("Runs", "任务") });

const menus = (): [name: string, pages: Pages][] => [
  [
    t("Recovery", "容灾"),
    { plans: t("Plans", "预案"), regions: t("Regions", "区域"), inspection: t("Inspection", "巡检"), isolations: t("Isolations", "摘除") },
  ],
  [
    t("Delivery", "交付"),
    { placements: t("Placements", "分发"), releases: t("Releases", "发布"), traffic: t("Traffic", "流量"), cells: t("Cells", "单元") },
  ],
  [t("Fleet", "基础设施"), { clusters: t("Clusters", "集群"), objects: t("Objects", "对象"), inventory: t("Inventory", "资源") }],
  [t("Administration", "管理"), { hub: "Hub", audit: t("Audit", "审计") }],
];

function closeMenus(except?: EventTarget | null) {
  for (const menu of document.querySelectorAll<HTMLDetailsElement>(".bar details")) if (!menu.contains(except as Node | null)) menu.open = false;
}
addEventListener("click", ({ target }) => closeMenus(target instanceof HTMLAnchorElement ? null : target));
addEventListener("focusin", ({ target }) => closeMenus(target));
addEventListener("keydown", ({ key }) => {
  if (key !== "Escape") return;
  document.querySelector<HTMLElement>(".bar details[open] summary")?.focus();
  closeMenus(null);
});

export function Navigation({ current }: { current: string }) {
  const links = (pages: Pages) =>
    Object.entries(pages).map(([name, label]) => (
      <a href={`#/${name}`} aria-current={name === current ? "page" : undefined}>
        {label}
      </a>
    ));
  return (
    <nav aria-label={t("Pages", "页面")}>
      {links(direct())}
      {menus().map(([name, pages]) => (
        <details class={Object.hasOwn(pages, current) ? "current" : undefined}>
          <summary>{name}</summary>
          <div class="menu">{links(pages)}</div>
        </details>
      ))}
    </nav>
  );
}
