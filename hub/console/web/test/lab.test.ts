// Scenario S62: test/multikind/scenario/console_test.go has set the lab up.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { ask, attempt, Person, play, setting, tell } from "./browser";

const { local = "", atMember = "", archive = "", pictures } = setting;
const wall = { width: 1920, height: 1080 };

await play(async () => {
  const [operator, approver] = [await Person.open(local), await Person.open(`${atMember}#/wall`)];
  await approver.inspect("sign-in");
  await approver.signIn("approver");
  await attempt(() => drill(operator));
  await operator.go("");
  await attempt(() => operator.heading("All is well").waitFor());
  await operator.inspect("map");

  const lostAt = Date.parse(await ask("power off"));
  for (const person of [operator, approver]) await person.heading("Center north-1 is lost").waitFor();
  for (const [name, person] of Object.entries({ operator, approver })) {
    const moved = person.sockets.find(({ at }) => at > lostAt);
    tell(
      moved
        ? `the ${name}'s page watches at another member ${moved.at - lostAt} ms after the loss`
        : `the ${name}'s page was at another member already`,
    );
  }
  assert(!approver.sockets.at(-1)!.url.includes(new URL(atMember).host), "the approver's page has left its member");

  const question = `Failover of ${archive}: Waiting for an operator`;
  await approver.link(question).waitFor();
  await approver.inspect("wall", wall);
  await operator.link(question).click();
  await approve(approver, question);
  await operator.sees("The run is completed");
  await operator.inspect("run");
  await attempt(() => report(operator));
  await attempt(() => objects(operator, lostAt));
  await attempt(() => terminal(operator, approver));
  await ask("declare a dependency");
  await attempt(() => editing(operator));
  await attempt(() => compliance(operator));
  await tour(operator);

  assert.deepEqual([...operator.hosts], [new URL(local).host]);
});

async function drill(person: Person) {
  await person.go("applications/pay/ledger");
  await person.button("Switch over").click();
  await person.sees("stops accepting writes");
  await person.page.locator("dialog button.primary:enabled").waitFor();
  await person.inspect("order");
  await person.page.keyboard.press("Escape");
  await person.go("plans/city");
  await person.sees("Waves and dependencies");
  await person.byKeyboard(person.button("Drill"));
  await person.page.locator("dialog button.primary:enabled").waitFor();
  await person.page.getByLabel("Change number").fill("=CHG-17");
  await person.page.getByLabel("Reason, for the evidence").fill("quarterly drill");
  await person.page.locator("dialog button.primary:enabled").waitFor();
  await person.byKeyboard(person.button("Start the run"));
  await person.heading("Drill of city").waitFor();
  await person.link("Report").waitFor({ timeout: 90_000 });
  await person.sees("The run is completed");
  await person.inspect("drill");
}

/** With the keyboard alone. */
async function approve(person: Person, question: string) {
  await person.byKeyboard(person.link(question));
  await person.heading("Approve this run?").waitFor();
  await person.inspect("question");
  await person.byKeyboard(person.button("Approve"));
  await person.byKeyboard(person.button("Approve the run"));
  await person.page.locator("dialog input:invalid").waitFor(); // no yes without the loss
  await person.byKeyboard(person.page.getByLabel(/^I accept the loss of up to/), "Space");
  await person.page.keyboard.press("Tab");
  await person.page.keyboard.type("north-1 has no power");
  await person.inspect("approval");
  await person.byKeyboard(person.button("Approve the run"));
  await person.sees("The run is completed");
}

async function report(person: Person) {
  await person.link("Report").click();
  for (const text of ["The evidence is verified", "oidc:approver", "GB/T 20988-2025", "Level 5"]) await person.sees(text);
  await person.inspect("report");
  const printed = await person.page.pdf({ format: "A4", ...(pictures && { path: `${pictures}/report.pdf` }) });
  const pages = printed.toString("latin1").match(/\/Type\s*\/Page\b/g)?.length ?? 0;
  assert(pages >= 1 && pages <= 4, `the report has ${pages} pages`);
}

async function editing(person: Person) {
  await person.go("applications/pay/ledger");
  await person.button("Edit objectives").click();
  await person.page.getByLabel(/^Drill schedule/).fill("* * * * *");
  await person.sees("more than once an hour");
  await person.page.getByLabel(/^Drill schedule/).fill("@monthly");
  await person.sees(/^\+ +schedule: .@monthly/);
  await person.inspect("edit-objectives");
  await person.page.keyboard.press("Escape");
  await person.go("plans/city");
  await person.button("Edit").click();
  const spec = person.page.getByLabel("Spec, in YAML");
  await spec.fill((await spec.inputValue()).replace("parallelism: 4", "parallelism: 2"));
  await person.sees(/^- +parallelism: 4/);
  await person.inspect("edit-plan");
  await person.button("Save").click();
  await person.page.getByRole("dialog").waitFor({ state: "detached" });
}

async function compliance(person: Person) {
  await person.go("audit/compliance");
  await person.link(archive).waitFor();
  await person.inspect("compliance");
  const [download] = await Promise.all([person.page.waitForEvent("download"), person.button("Export CSV").click()]);
  assert.match(await readFile(await download.path(), "utf8"), new RegExp(`^\uFEFF"?application"?,.*\r\n"?${archive}"?,`, "s"));
  await person.page.pdf({ format: "A4", ...(pictures && { path: `${pictures}/compliance.pdf` }) });
}

async function tour(person: Person) {
  const pages = [
    ["applications", "applications", archive],
    ["application", "applications/pay/ledger", "Protection"],
    ["runs", "runs", "Drill of pay/ledger"],
    ["plans", "plans", "payments → archives"],
    ["plan", "plans/city", "Are the day's books closed?"],
    ["clusters", "clusters", "Lost"],
    ["cluster", "clusters/north-1", "Disconnected since"],
    ["placements", "placements", "pay/ledger-db"],
    ["placement", "placements/pay/ledger", "Deployment/ledger-api"],
    ["datasets", "inventory", "pay/ledger-db"],
    ["names", "inventory/names", "Resolves to"],
    ["backups", "inventory/backups", "No backup has been taken"],
    ["hub-events", "inventory/events", "Unavailable"],
    ["hub", "hub", "Unreachable"],
    ["audit", "audit", "north-1 has no power"],
    ["requests", "audit/requests?user=approver", "approvals"],
  ] as const;
  for (const [name, page, text] of pages) {
    await person.go(page);
    await attempt(() => person.sees(text));
    await person.inspect(name);
  }
}

async function objects(person: Person, lostAt: number) {
  await person.go(`objects?kind=Pod&cluster=north-1&namespace=pay&at=${new Date(lostAt - 5000).toISOString().slice(0, 19)}`);
  await person.link("ledger-db-0").waitFor();
  await person.inspect("as-of");
  await person.go("objects");
  await person.page.getByLabel("Keywords").fill("ledger");
  await person.byKeyboard(person.button("Search"));
  await person.sees("The data of these clusters is stale: north-1");
  await person.inspect("objects");
  await person.page.getByText("More filters").click();
  const further = { Image: "postgresql", Owner: "StatefulSet/ledger-db", Region: "south", Condition: "Ready=True", "Younger than": "1d" };
  for (const [name, value] of Object.entries({ ...further, Namespace: "pay", "Sort by": "-age", "Count by": "node,label:app" })) {
    await person.page.getByLabel(name, { exact: true }).fill(value);
  }
  await person.button("Search").click();
  await person.heading("1 object").waitFor();
  await person.inspect("filters");
  await person.go("objects?kind=Pod&cluster=north-2&namespace=pay&name=ledger-db-0");
  await person.heading("1 object").waitFor();
  await person.link("ledger-db-0").click();
  for (const [tab, text] of [
    ["YAML", "kind: Pod"],
    ["Events", "Scheduled"],
    ["Logs", "database system is ready"],
  ] as const) {
    await person.link(tab).click();
    await person.sees(text);
    await person.inspect(tab.toLowerCase());
  }
}

/** The second person approves the session, watches it, ends it and plays it again. */
async function terminal(person: Person, second: Person) {
  await person.go("objects/north-2/ledger-db-0?kind=Pod&resource=pods&namespace=pay&tab=terminal");
  await person.button("Open").click();
  await person.sees("Another user must approve the session");
  await second.go("audit/terminals");
  await second.link(/^t-/).waitFor();
  await second.inspect("sessions");
  await second.link(/^t-/).click();
  await second.sees("can type");
  await second.confirm("Approve");
  await second.sees("Approved by");
  await person.button("Open").click();
  await person.page.locator(".xterm textarea:focus").waitFor();
  await person.page.keyboard.type("echo $((6 * 7))nd\n");
  for (const one of [person, second]) await one.sees("42nd");
  await person.inspect("terminal");
  await second.confirm("End the session");
  await person.sees("The session has ended");
  await second.button("Play from the start").click();
  await second.button("Skip to the end").waitFor();
  await second.sees("42nd");
  await second.inspect("recording");
}
