// The console at a hub of one member, which test/console/browser_test.go has set up. Its clusters have no agents.
import assert from "node:assert/strict";
import { ask, attempt, Person, play, setting, tell } from "./browser";

const { local = "", atMember = "" } = setting;
const markup = `<img src="https://elsewhere.invalid/x"><b>works</b> \`<script>\``;

await play(async () => {
  const [admin, guest] = [await Person.open(local), await Person.open(`${atMember}#/clusters/cluster-1`)];
  await attempt(() => signingIn(guest).then(() => holding(admin, guest)));
  await attempt(() => aTeam(guest));
  await attempt(() => withoutTheKey(guest));
  await withoutTheHub(admin);
  await atSize(admin);
  assert.deepEqual([...admin.hosts], [new URL(local).host]);
});

async function signingIn(guest: Person) {
  await guest.signIn("stranger");
  await guest.sees("the directory does not know stranger");
  await guest.page.goto(`${atMember}?code=of-another-person&state=made-up`);
  await guest.sees("This response does not match a sign-in from this tab");
  await guest.go("clusters/cluster-1");
  await guest.signIn("viewer");
  await guest.heading("cluster-1").waitFor();
  assert.equal(guest.page.url(), `${atMember}#/clusters/cluster-1`);
  await guest.page.waitForResponse((response) => response.url().endsWith("/console/token") && response.ok());
  tell("the login was renewed");
}

/** One person's click reaches the other's page, as text. A viewer is offered no action. */
async function holding(admin: Person, viewer: Person) {
  await admin.go("clusters/cluster-1");
  await admin.byKeyboard(admin.button("Hold"));
  await admin.page.getByLabel("Reason").fill(markup);
  await admin.byKeyboard(admin.button("Hold the cluster"));
  await viewer.sees(markup);
  assert.equal(await viewer.page.locator("main :is(img, b, script)").count(), 0);
  assert.equal(await viewer.button(/hold/i).count(), 0);
  assert.equal(await admin.page.evaluate(() => document.activeElement?.textContent), "End the hold");
  await ask("end the logins");
  await viewer.heading("Sign in").waitFor();
}

async function aTeam(guest: Person) {
  await guest.go("applications");
  await guest.signIn("team");
  await guest.link("pay/app-0").waitFor();
  assert.equal(await guest.page.locator("tbody tr").count(), 1);
  await guest.go("");
  await guest.inspect("team");
  const logout = guest.page.waitForResponse((response) => new URL(response.url()).pathname === "/logout");
  await guest.button("Sign out").click();
  assert.equal((await logout).status(), 303, "the provider has ended its session");
  await guest.signIn("nobody");
  await guest.heading(/^You may not read applications/).waitFor();
}

async function withoutTheKey(guest: Person) {
  await guest.page.goto(local.split("#")[0]!);
  await guest.sees("tripodctl console printed");
  await guest.page.goto(local);
  await guest.link("pay/app-0").waitFor();
  await guest.page.goto("about:blank");
}

async function withoutTheHub(admin: Person) {
  await admin.go("");
  await ask("kill the hub");
  await admin.heading(/^No contact with the hub since/).waitFor();
  await admin.inspect("no-contact");
  await ask("start the hub");
  await admin.page.getByText("The data below may be stale.").waitFor({ state: "detached" });
}

/** The page's size must not follow the fleet's. Times are printed, not judged. */
async function atSize(admin: Person) {
  const { page } = admin;
  const session = await page.context().newCDPSession(page);
  await session.send("Performance.enable", { timeDomain: "threadTicks" });
  const busy = async () => (await session.send("Performance.getMetrics")).metrics.find(({ name }) => name === "TaskDuration")!.value * 1000;
  const timed = async (what: string, action: () => Promise<unknown>) => {
    const [start, before] = [Date.now(), what.startsWith("load") ? 0 : await busy()];
    await action();
    tell(`${what}: ${Date.now() - start} ms, of which the page has computed ${Math.round((await busy()) - before)} ms`);
    const elements = await page.locator("*").count();
    assert(elements < 3000, `${what}: the page has ${elements} elements`);
  };
  const all = page.getByText("All 2,000 applications");
  await timed("follow the making of 500 clusters and 2,000 applications", () => ask("grow").then(() => all.waitFor()));
  await timed("load the map", () =>
    page
      .reload()
      .then(() => all.waitFor())
      .then(() => page.getByText("Reading the fleet…").first().waitFor({ state: "detached" })),
  );
  await admin.inspect("large");
  await timed("open the list", () => admin.go("applications").then(() => admin.sees("1 to 50 of 2000")));
  await timed("filter it", () =>
    page
      .getByLabel("Filter")
      .fill("app-1999")
      .then(() => admin.link("default/app-1999").waitFor()),
  );
  await admin.go("clusters/cluster-499");
  await admin.button("Hold").click();
  await timed("hold a cluster and see it held", () =>
    admin
      .button("Hold the cluster")
      .click()
      .then(() => admin.sees("Held until")),
  );
}
