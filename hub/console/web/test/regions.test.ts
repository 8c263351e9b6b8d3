// The evacuation and the loss of a region at a real hub of three members, which test/console/regions_test.go has set up.
import assert from "node:assert/strict";
import { ask, Person, play, setting } from "./browser";

const regionsLink = "Open Regions to see what is down";

async function readiness(user: Person) {
  await user.choose("Recovery", "Regions");
  await user.sees("has 0 of the 2 operator keys");
  await user.inspect("regions-risks");
  await user.go("clusters/cluster-0");
  await user.sees("Holds a lease");
  assert.equal(await user.page.getByRole("cell", { name: "No", exact: true }).count(), 0);
  await ask("register the keys");
  await user.link("north").click();
  await user.sees(/^Ready for its loss/);
}

async function plannedEvacuation(user: Person) {
  await ask("tripodctl region evacuate north --detach");
  await user.sees("tripodctl region return north");
  await user.inspect("regions-evacuated");
  await user.go("clusters/cluster-0");
  await user.sees(/^Evacuated/);
  await user.link("Evacuation of region north").click();
  await user.sees("Move the hub's majority");
  await user.confirm("Bring the region back");
  await user.link("Report").waitFor({ timeout: 120_000 });
  await user.inspect("regions-returned");
}

/** Runs the command that the page offers. */
async function sign(user: Person, verb: string, flags: string) {
  const command = await user.page.locator("dd code", { hasText: verb }).innerText();
  await ask(`${command.replace("--key FILE", flags)} --yes`);
}

/** All tabs share six connections to tripodctl, which probes of the silent hub members must not exhaust. */
async function moreTabs(user: Person) {
  const tabs = await Promise.all([1, 2, 3].map(() => user.page.context().newPage()));
  for (const tab of tabs) {
    await tab.goto(user.page.url());
    await tab.getByText("default/app-0").first().waitFor();
  }
  await Promise.all(tabs.map((tab) => tab.close()));
}

/** Returns a user who has opened the console without a quorum. */
async function loss(earlier: Person): Promise<Person> {
  await ask("create an application");
  await earlier.go("applications/default/app-0");
  await earlier.sees("in sync");
  await ask("stop the northern hub members");
  await earlier.link(regionsLink).click();
  await earlier.sees("has not detected the loss of another region");
  await ask("stop the northern agents");
  await earlier.heading("Region north").waitFor();

  const viewer = await Person.open(setting.atMember!);
  await viewer.sees("If you cannot sign in");
  await viewer.signIn("viewer");
  await viewer.link(regionsLink).click();
  await viewer.sees("default/app-0");
  await viewer.page.goto("about:blank");

  const user = await Person.open(setting.local!);
  await user.heading(/no leader/).waitFor();
  await user.inspect("regions-map-no-leader");
  for (const page of ["wall", "applications", "traffic", "cells", "runs", "plans", "releases", "inventory", "objects", "hub", "audit", "clusters"]) {
    await user.go(page);
    await user.link(regionsLink).waitFor();
  }
  await user.sees("cannot be read while the hub has no leader");
  await user.inspect("regions-clusters-no-leader");
  await user.link(regionsLink).click();
  for (const text of ["Stale data", "This is the data of hub member hub-a", "two writers until first contact", /The last \d+\ss of writes/])
    await user.sees(text);
  assert.equal(await user.page.getByRole("cell", { name: "Unreachable" }).count(), 4);
  await user.inspect("regions-down");
  await moreTabs(user);

  await sign(user, "declare-lost", "--key alice.key --reason 停电");
  for (const text of ["Waiting for a second signature", "Expires", "停电"]) await user.sees(text);
  await user.inspect("regions-pending");
  await sign(user, "confirm-lost", "--key bob.key --timeout 1s");
  await earlier.go("");
  await earlier.heading("Region north is declared lost").waitFor();
  return user;
}

async function recovered(user: Person) {
  const inspect = async (name: string) => {
    await user.inspect(name);
    assert.doesNotMatch(await user.page.locator("main").innerText(), /maintenance|Safe to power off|Stale data/i);
  };
  await user.sees("Signed statement");
  await user.link("default/app-0").click();
  await user.sees("suspended ZeroLoss");
  await user.inspect("regions-application");
  await user.go("regions");
  // The simulated primary still reports its lost standbys, so the test does not require the last step of the recovery.
  await user.sees(/does not accept writes|Running without the region/);
  await inspect("regions-recovered");
  await user.page.locator('main a[href^="#/runs/"]').click();
  await user.heading("Loss of region north").waitFor();
  await user.button("Bring the region back").waitFor();
  await inspect("regions-run");
  await user.go("clusters/cluster-0");
  await user.sees("Declared lost");
  await inspect("regions-cluster");
  await user.go("");
  await user.inspect("regions-map");
  await user.go("audit");
  await user.sees("Signed the loss of a region");
}

await play(async () => {
  const user = await Person.open(setting.local!);
  await readiness(user);
  await plannedEvacuation(user);
  await recovered(await loss(user));
});
