// What stands around every page, and which page an address means.
import { useEffect, useErrorBoundary, useRef } from "preact/hooks";
import { doors } from "./hub/doors";
import { fleet } from "./hub/fleet";
import { person, signOut } from "./hub/login";
import { language, t } from "./language";
import { ApplicationPage } from "./pages/application";
import { Applications } from "./pages/applications";
import { Audit } from "./pages/audit";
import { KeySpacePage, KeySpaces } from "./pages/cells";
import { ClusterPage, Clusters } from "./pages/clusters";
import { Hub } from "./pages/hub";
import { Inspection } from "./pages/inspection";
import { Inventory } from "./pages/inventory";
import { Isolations } from "./pages/isolations";
import { FleetMap } from "./pages/map";
import { ObjectPage } from "./pages/object";
import { Objects } from "./pages/objects";
import { PlacementPage, Placements } from "./pages/placements";
import { PlanPage, Plans } from "./pages/plans";
import { Regions, RegionsLink } from "./pages/regions";
import { ReleaseOrderPage } from "./pages/releaseorder";
import { ReleaseOrders } from "./pages/releaseorders";
import { ReleaseReport } from "./pages/releasereport";
import { Report } from "./pages/report";
import { RunPage, Runs } from "./pages/run";
import { SessionPage } from "./pages/sessions";
import { SignIn } from "./pages/signin";
import { TrafficList, TrafficPage } from "./pages/traffic";
import { Page } from "./parts/layout";
import { Navigation } from "./parts/navigation";
import { Mark, Problem } from "./parts/state";
import { route } from "./route";

function pageOf([section = "", first, second, third]: string[]) {
  switch (section) {
    case "":
      return <FleetMap on="desk" />;
    case "wall":
      return <FleetMap on="wall" />;
    case "regions":
      return <Regions />;
    case "clusters":
      return first ? <ClusterPage name={first} /> : <Clusters />;
    case "applications":
      return second ? <ApplicationPage name={`${first}/${second}`} /> : <Applications />;
    case "traffic":
      return second ? <TrafficPage name={`${first}/${second}`} /> : <TrafficList />;
    case "cells":
      return second ? <KeySpacePage name={`${first}/${second}`} /> : <KeySpaces />;
    case "isolations":
      return <Isolations />;
    case "runs":
      return !first ? <Runs /> : second === "report" ? <Report name={first} /> : <RunPage name={first} />;
    case "plans":
      return first ? <PlanPage name={first} /> : <Plans />;
    case "placements":
      return second ? <PlacementPage name={`${first}/${second}`} /> : <Placements />;
    case "releases":
      if (!second) return <ReleaseOrders />;
      return third === "report" ? <ReleaseReport name={`${first}/${second}`} /> : <ReleaseOrderPage name={`${first}/${second}`} />;
    case "objects":
      return first && second ? <ObjectPage cluster={first} name={second} /> : <Objects />;
    case "inspection":
      return <Inspection />;
    case "inventory":
      return <Inventory part={first} />;
    case "hub":
      return <Hub />;
    case "audit":
      return second ? <SessionPage name={second} /> : <Audit part={first} />;
    default:
      return <Page title={t("There is no such page", "页面不存在")}>{null}</Page>;
  }
}

/** A page that fails says so, and leaves the others usable. */
function Guarded({ path }: { path: string[] }) {
  const [error] = useErrorBoundary() as [unknown, unknown];
  return error ? <Problem error={error} /> : pageOf(path);
}

export function Shell() {
  const { path } = route.value;
  const [page, main, first] = [path.join("/"), useRef<HTMLElement>(null), useRef(true)];
  const wall = path[0] === "wall" && person.value !== undefined;
  useEffect(() => void document.documentElement.classList.toggle("wall", wall), [wall]);
  useEffect(() => {
    if (!first.current) main.current?.focus({ preventScroll: true }); // a screen reader goes on at the new page
    first.current = false;
    scrollTo(0, 0);
  }, [page]);
  return (
    <>
      <header class="bar">
        <button class="skip" onClick={() => main.current?.focus()}>
          {t("Skip to the content", "跳到正文")}
        </button>
        <a class="brand" href="#/">
          <img src="icon.svg" alt="" />
          Tripod
        </a>
        {person.value && !wall && <Navigation current={path[0] ?? ""} />}
        <Own wall={wall} />
        {person.value && <Standing quiet={page === "" || wall} onRegions={page === "regions"} />}
      </header>
      <main ref={main} tabIndex={-1}>
        {person.value ? <Guarded key={page} path={path} /> : <SignIn />}
      </main>
    </>
  );
}

function Own({ wall }: { wall: boolean }) {
  const other = language.value === "en" ? "zh-CN" : "en";
  const speak = () => localStorage.setItem("language", (language.value = other));
  return (
    <div class="own">
      {person.value && <span class="person">{person.value.username}</span>}
      {person.value && <a href={wall ? "#/" : "#/wall"}>{wall ? t("Exit wallboard", "退出大屏") : t("Wallboard", "大屏")}</a>}
      {!wall && (
        <a href={t("manual/#/README", "manual/#/docs/zh/README")} target="_blank" rel="noopener">
          {t("Manual", "手册")}
        </a>
      )}
      <button lang={other} onClick={speak}>
        {other === "en" ? "English" : "中文"}
      </button>
      {person.value && !doors.value.kubeconfig && <button onClick={signOut}>{t("Sign out", "退出登录")}</button>}
    </div>
  );
}

/** The map's verdict on every other page while it is not good, and for screen readers always. Without a leader, it links to the Regions page. */
function Standing({ quiet, onRegions }: { quiet: boolean; onRegions: boolean }) {
  const { tone, label } = fleet.value.verdict;
  const shown = !quiet && tone !== "good";
  return (
    <div class={shown ? `standing ${tone}` : "unseen"} role="status">
      {shown && <Mark tone={tone} />}
      {shown ? <a href="#/">{label}</a> : label}
      {shown && !onRegions && <RegionsLink />}
    </div>
  );
}
