import type { Application, Cluster, GlobalService, KeySpace, Placement, RecoveryPlan, RecoveryRun, ReleaseOrder, TerminalSession } from "api-types";
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { parse } from "yaml";
import { duration, language } from "../src/language";
import { keySpaceProblems, segmentsOf, spanText } from "../src/model/cells";
import { csvOf } from "../src/model/csv";
import { runHealth } from "../src/model/health";
import { levelReached } from "../src/model/levels";
import { rpoOf, rtoOf } from "../src/model/measured";
import { datasetLoss, greatestLossFirst, regionReadiness, type RegionDataset } from "../src/model/regions";
import { releaseActions, stageGrid } from "../src/model/releases";
import { survey, type Facts, type Member } from "../src/model/survey";
import { timelineOf } from "../src/model/timeline";
import { proxiesOf, trafficOf } from "../src/model/traffic";
import { columnsOf, wavesOf } from "../src/model/waves";
import { attestationTexts } from "../src/model/words";

/** Conditions as "Ready=False:Reason". */
const status = (...all: string[]) => ({
  conditions: all.map((text) => text.split(/[=:]/)).map(([type, status, reason]) => ({ type, status, reason, message: "" })),
});
const cluster = (name: string, ...conditions: string[]) =>
  ({ metadata: { name }, spec: { region: "r", center: name }, status: status(...conditions) }) as Cluster;
/** Health as "Degraded:CheckFailed". */
function app(name: string, health = "Healthy") {
  const [state, reason] = health.split(":");
  return { metadata: { namespace: "pay", name }, spec: {}, status: { health: { state, problems: reason && [{ state, reason }] } } } as Application;
}
const run = (action: string, ...conditions: string[]) =>
  ({ metadata: { name: "r" }, spec: { action, application: { namespace: "pay", name: "a" } }, status: status(...conditions) }) as RecoveryRun;

const well: Facts = {
  ...{
    clusters: [cluster("north-1", "Ready=True")],
    applications: [app("a")],
    datasets: new Map(),
    runs: [],
    placements: [],
    keySpaces: [],
    sessions: [],
    members: undefined,
  },
  ...{ led: true, silentSince: undefined, loading: false, failing: false, allowed: true, now: 0 },
};
const lost = cluster("north-1", "Ready=Unknown", "Leased=False:Expired");

const broken = { metadata: { namespace: "portal", name: "front" }, status: status("Scheduled=True", "Available=False:NoReadyPod") } as Placement;

const verdicts: [string, Partial<Facts>, string, RegExp][] = [
  ["a fleet that is well", {}, "good", /All is well/],
  ["a page without contact does not say so", { silentSince: 0 }, "unknown", /No contact/],
  ["nor a page that cannot read", { failing: true }, "unknown", /cannot be read/],
  ["nor one that has not read yet", { loading: true }, "unknown", /Reading/],
  ["nor one without rights", { allowed: false }, "unknown", /may not/],
  ["a hub without a leader", { led: false }, "bad", /no leader/],
  ["a missing leader explains why nothing can be read", { led: false, loading: true, failing: true }, "bad", /no leader/],
  [
    "a risk of the region is no fault of its cluster",
    { clusters: [cluster("north-1", "Ready=True", "SurvivesRegionLoss=False:Lag")] },
    "good",
    /well/,
  ],
  [
    "a region whose centers are all lost",
    { clusters: [lost, cluster("north-2", "Ready=Unknown", "Leased=False:Expired")] },
    "bad",
    /Region r is not responding/,
  ],
  [
    "a lost center comes before what follows from it",
    { clusters: [lost], applications: [app("a", "Unavailable:PrimaryLost")] },
    "bad",
    /Center north-1 is lost/,
  ],
  [
    "a center that is switched off for maintenance is not lost",
    { clusters: [cluster("north-1", "Ready=Unknown", "Leased=False:Expired", "Maintenance=True:Drained")] },
    "good",
    /well/,
  ],
  [
    "a center that fails before it is drained is lost",
    { clusters: [cluster("north-1", "Ready=Unknown", "Leased=False:Expired", "Maintenance=True:Draining")] },
    "bad",
    /Center north-1 is lost/,
  ],
  ["a failed check", { applications: [app("a", "Degraded:CheckFailed")] }, "warn", /A check fails/],
  ["a silent primary", { applications: [app("a", "Unknown:PrimarySilent")] }, "warn", /Availability unknown/],
  ["no ready pod", { applications: [app("a", "Unavailable:NoReadyPod")] }, "bad", /No ready pod/],
  ["a reason of a newer hub is named by its state", { applications: [app("a", "Unavailable:Novel")] }, "bad", /Unavailable/],
  ["an application that the hub cannot assess is not well", { applications: [app("a", "Unknown:NotProbed")] }, "unknown", /probe does not run/],
  ["a placement of no application", { placements: [broken] }, "bad", /Placement portal\/front/],
  [
    "a terminal session that waits",
    { sessions: [{ metadata: { name: "t" }, spec: { user: "u" }, status: { phase: "Pending" } } as TerminalSession] },
    "ask",
    /terminal session waits/,
  ],
  ["a planned move", { applications: [app("a", "Progressing:Moving")], runs: [run("Switchover")] }, "busy", /Switchover/],
  ["a failover", { applications: [app("a", "Unavailable:Fencing")], runs: [run("Failover")] }, "bad", /Unavailable/],
  ["a question", { runs: [run("Switchover", "WaitsForPerson=True")] }, "ask", /Waiting for an operator/],
  ["many alike are one finding", { applications: [..."abcd"].map((name) => app(name, "Unavailable:PrimaryLost")) }, "bad", /^4 applications/],
];
for (const [name, change, tone, label] of verdicts) {
  test(`verdict: ${name}`, () => {
    const { verdict } = survey({ ...well, ...change });
    assert.equal(verdict.tone, tone);
    assert.match(verdict.label, label);
  });
}

test("only a sure bound of the loss counts", () => {
  const statuses = [
    { datasets: [{}] },
    { loss: { possible: true, seconds: 300 }, datasets: [{ lossSeconds: 12 }] },
    { datasets: [{ unenforced: "a client has lowered synchronous_commit" }] },
    { loss: { possible: true, seconds: 315_360_000 }, datasets: [{}] },
  ];
  assert.deepEqual(
    statuses.map((status) => rpoOf({ status } as RecoveryRun)),
    [0, 12, undefined, undefined],
  );
});

test("the switchover of an earlier release shows its write pause as its RTO", () => {
  assert.equal(rtoOf({ status: { measured: { rtoSeconds: "4.780", pauseSeconds: "5.620" } } } as RecoveryRun), 5.62);
});

test("a cell stays text in a spreadsheet", () => {
  assert.equal(csvOf([["=1+1", " @a", "x;-2", 'a,"b"', "a\r\n=b", "5"]]), `\uFEFF'=1+1,' @a,x;'-2,"a,""b""",a =b,5\r\n`);
});

test("a level takes both of its bounds", () => {
  const standard = {
    name: "",
    levels: [
      { name: "6", rtoSeconds: 600, rpoSeconds: 0 },
      { name: "1", rpoSeconds: 60 },
    ],
  };
  const reached = (rto: number, rpo: number) => levelReached(standard, rto, rpo)?.name;
  assert.deepEqual([reached(600, 0), reached(601, 0), reached(5, 1), reached(5, 61)], ["6", "1", "1", undefined]);
});

test("an application is in the first wave that selects it, and else in the last", () => {
  const waves = [
    { name: "named", applications: { names: [{ namespace: "pay", name: "a" }] } },
    { name: "not b", applications: { labelSelector: { matchExpressions: [{ key: "is", operator: "NotIn", values: ["b"] }] } } },
  ];
  const rows = [..."abc"].map((key) => ({ key, app: { ...app(key), metadata: { ...app(key).metadata, labels: { is: key } } } }));
  const found = wavesOf({ spec: { applications: {}, waves } } as RecoveryPlan, rows);
  assert.deepEqual(
    found.map((wave) => `${wave.name}: ${wave.nodes.map((node) => node.key)}`),
    ["named: a", "not b: c", "undefined: b"],
  );
});

test("dependencies make columns, also in a circle", () => {
  const columns = (...nodes: string[]) =>
    columnsOf(nodes.map(([key, ...after]) => ({ key: key!, after }))).map((column) => column.map((node) => node.key).join(""));
  assert.deepEqual(columns("cab", "ba", "a", "dx"), ["ad", "b", "c"]);
  assert.deepEqual(columns("ab", "ba"), ["b", "a"]);
});

test("the proof of the stop stands before a promotion of the same instant, and a skipped step takes no time", () => {
  const at = "2026-01-01T00:00:00.025Z";
  const steps = [
    { name: "promote", state: "Succeeded", startedAt: at, finishedAt: at },
    { name: "hook.books", state: "Skipped", startedAt: at },
  ];
  const [proof, promotion, skipped] = timelineOf({ ...run("Failover"), status: { timeline: { fencedAt: at }, steps } } as RecoveryRun, Date.now());
  assert.match(proof!.title, /^The old primary has stopped/);
  assert.equal(promotion!.title, "Promote the target");
  assert.equal(skipped!.end, undefined);
});

test("an application that was just made raises no alarm", () => {
  assert.equal(survey({ ...well, applications: [app("a", "Progressing:Forming")] }).verdict.tone, "busy");
});

test("durations in both languages", () => {
  const said = () => [0.456, 59.94, 312, 7260, 604800].map(duration).join("|").replaceAll("\u00a0", " ");
  assert.equal(said(), "0.46 s|59.9 s|5 min 12 s|2 h 1 min|7 days");
  language.value = "zh-CN";
  assert.equal(said(), "0.46 秒|59.9 秒|5 分钟 12 秒|2 小时 1 分钟|7 天");
  language.value = "en";
});

test("a proxy looks good only where all its pods are ready", () => {
  const proxies = [
    { pods: 2, readyPods: 2 },
    { pods: 2, readyPods: 1, message: "lost" },
    { pods: 2, readyPods: 0 },
    undefined,
    { pods: 2, readyPods: 2 },
  ];
  const service = {
    metadata: {},
    spec: { drivers: ["Service"], endpoints: proxies.map((_, i) => ({ cluster: `c${i}` })) },
    status: { sites: [{ cluster: "c4", lost: true }], clusters: proxies.map((proxy, i) => ({ cluster: `c${i}`, state: "Proven", proxy })) },
  } as GlobalService;
  assert.deepEqual(
    proxiesOf(service).map(({ health, pods }) => `${health.tone} ${pods}`),
    ["good 2/2", "warn 1/2", "warn 0/2", "warn –", "unknown –"],
  );
});

test("the console explains traffic as tripodctl does", () => {
  const cases = parse(readFileSync("../../../internal/traffic/routestatus/testdata/cases.yaml", "utf8")) as Record<string, { want: string[] }>;
  for (const [name, { want, ...service }] of Object.entries(cases)) {
    const { state, problems, flows } = trafficOf({ metadata: {}, ...service } as GlobalService);
    const lines = flows.map((f) =>
      [
        f.entry,
        f.match,
        f.outdated ? "outdated" : [],
        f.destinations.map((d) => `${d.cluster}=${d.percent}`),
        f.excluded.map((e) => `${e.cluster}:${e.reason}`),
      ]
        .flat()
        .join(" "),
    );
    assert.deepEqual([`${state} ${problems.length}`, ...lines], want, name);
  }
});

test("a run that completed without the proof of its route does not look good", () => {
  language.value = "en";
  const { tone, label } = runHealth({ spec: {}, status: { phase: "Completed", reason: "RouteUnproven" } } as RecoveryRun);
  assert.deepEqual([tone, label], ["warn", "Completed · The route is not proven"]);
});

test("the slot map joins ranges, omits pinned keys, and shows slots as closed until their owner has opened them", () => {
  const shown = (phase: string, moved: object) => {
    const ranges = [
      { first: 0, last: 3, cell: "a" },
      { first: 4, last: 5, ...moved },
      { first: 6, last: 10, cell: "b" },
    ];
    const k = { spec: { slots: 10 }, status: { ranges, move: { slots: "4,5", from: "a", to: "b", phase } } } as KeySpace;
    return segmentsOf(k)
      .map((s) => [spanText(s), s.cell, s.movingTo, s.closed && "closed"].filter(Boolean).join(" "))
      .join(", ");
  };
  assert.equal(shown("Copying", { cell: "a" }), "0-3 a, 4-5 a b, 6-9 b");
  assert.equal(shown("Closing", { cell: "a", movingTo: "b" }), "0-3 a, 4-5 a b closed, 6-9 b");
  assert.equal(shown("Opening", { cell: "b" }), "0-3 a, 4-5 b closed, 6-9 b");
  assert.equal(shown("Moved", { cell: "b" }), "0-3 a, 4-9 b");
  assert.equal(shown("Returned", { cell: "a" }), "0-5 a, 6-9 b");
});

test("a release order offers each meaning of its resume token as a separate action", () => {
  const actions = (status: object, control = {}) =>
    releaseActions({ spec: { control }, status: { phase: "Paused", ...status } } as ReleaseOrder).join(" ");
  const resumeToken = "resume-1";
  assert.equal(actions({ reason: "PausedAfterStage", resumeToken }), "continue abort");
  assert.equal(actions({ reason: "AnalysisNoData", resumeToken }), "waive pause abort");
  assert.equal(actions({ reason: "AnalysisNoData", resumeToken }, { state: "Paused" }), "resume abort");
  assert.equal(actions({ reason: "MigrationFailed", resumeToken }), "retry pause abort");
  assert.equal(actions({ reason: "ClusterUnavailable" }), "skip pause abort");
  assert.equal(actions({ phase: "RollingBack", reason: "AnalysisFailed" }), "");
});

test("a stage shows the last group that has started in each cluster", () => {
  const group = (cluster: string, groupPercent: number, startedAt?: string) => ({
    type: "Update",
    stage: "all",
    application: "web",
    clusters: [cluster],
    groupPercent,
    startedAt,
  });
  const steps = [{ type: "Approval", stage: "review" }, group("a", 25, "1"), group("a", 50, "2"), group("a", 100), group("b", 25), group("b", 100)];
  const applications = [{ name: "web", clusters: [{ cluster: "a" }, { cluster: "b" }, { cluster: "c" }] }];
  const { stages, rows } = stageGrid({ status: { steps, applications } } as ReleaseOrder);
  assert.deepEqual([stages, rows.map((row) => row.stepIn("all")?.groupPercent)], [["all"], [50, 25, undefined]]);
});

test("a lost or evacuated region is never called a maintenance", () => {
  const shown = (phase: string, regionLoss: object | undefined, ...conditions: string[]) => {
    const evacuation = { metadata: { name: "e" }, spec: { action: "Evacuate", from: { region: "r" }, regionLoss }, status: { phase } } as RecoveryRun;
    const down = cluster("north-1", "Ready=Unknown", "Leased=False:Expired", "Maintenance=True:Drained", ...conditions);
    const { verdict, clusters } = survey({ ...well, clusters: [down], runs: [evacuation] });
    return [verdict.label, clusters.get("north-1")?.label, runHealth(evacuation).label];
  };
  assert.deepEqual(shown("Drained", {}, "RegionEvacuated=True:Lost"), ["Region r is declared lost", "Declared lost", "Running without the region"]);
  assert.deepEqual(shown("Drained", undefined, "RegionEvacuated=True:Planned"), ["All is well", "Evacuated", "Safe to power off"]);
  assert.deepEqual(shown("Restoring", {}), ["Loss of region r: Returning to service", "Returning to service", "Returning to service"]);
});

test("a region is ready for its loss only if no cluster disagrees", () => {
  const tone = (...statuses: string[]) => regionReadiness(statuses.map((one) => cluster("c", `SurvivesRegionLoss=${one}`)))[0]?.tone;
  assert.deepEqual([tone("True"), tone("True", "False"), tone("Unknown")], ["good", "warn", "unknown"]);
});

test("an unknown loss is listed before every bounded loss", () => {
  const datasets = [...["0", "9", "10", undefined].map((lossSeconds) => ({ target: "south-1", lossSeconds })), { target: "" }] as RegionDataset[];
  assert.deepEqual(
    datasets.sort(greatestLossFirst).map((dataset) => datasetLoss(dataset).label),
    ["Cannot be recovered", "An unknown amount of writes", "The last 10\u00a0s of writes", "The last 9\u00a0s of writes", "Nothing"],
  );
});

test("only the failover of a whole site asks for the site's name", () => {
  const field = (spec: object) => attestationTexts({ spec: { action: "Failover", ...spec } } as RecoveryRun).field;
  assert.match(field({ from: { region: "north" } }), /the region/);
  assert.match(field({ from: { region: "north", center: "north-1" } }), /the center/);
  assert.match(field({ from: { region: "north" }, application: { namespace: "pay", name: "a" } }), /the cluster/);
});

test("every condition of a KeySpace that is not True is a problem", () => {
  const problems = keySpaceProblems({ status: status("Novel=False", "SurvivesCenterLoss=Unknown", "Ready=False", "Other=True") } as KeySpace);
  assert.deepEqual(
    problems.map(({ label }) => label),
    ["Not ready", "Novel: No", "Survives the loss of a center: Not known"],
  );
});

test("the missing members of a hub without a leader come before the applications", () => {
  const member = { name: "m", region: "r", center: "x", reachable: false, problems: [] as string[] } as Member;
  const members = { member: "a", sealed: false, members: [member] };
  const { findings } = survey({ ...well, led: false, members, applications: [app("a", "Unavailable:PrimaryLost")] });
  assert.match(findings[1]!.label, /Hub member m/);
});

test("a lost center folds what it has degraded, but no outage", () => {
  const { findings } = survey({ ...well, clusters: [lost], applications: [app("a", "Degraded:NotProtected"), app("b", "Unavailable:PrimaryLost")] });
  assert.deepEqual(
    findings.map(({ page, consequence = false }) => [page?.at(-1), consequence]),
    [
      ["clusters", false],
      ["b", false],
      ["a", true],
    ],
  );
});
