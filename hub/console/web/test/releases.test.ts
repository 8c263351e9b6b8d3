// The release pages at a real hub with simulated agents, which test/console/releases_test.go has set up.
import assert from "node:assert/strict";
import { ask, Person, play, setting } from "./browser";

await play(async () => {
  const user = await Person.open(setting.local!);
  await user.go("placements/default/scaled");
  await user.heading("Autoscaling of Deployment/scaled").waitFor();
  await user.sees("2–4");
  await user.heading("Namespace quota team").waitFor();
  await user.inspect("placement-scaling");

  await user.go("placements/default/web");
  await user.heading("Release of revision 2").waitFor();
  await user.sees("no ImagePolicy lists registry");
  await user.inspect("release-placement");

  await ask("create first");
  await user.sees("Canary of revision 3");
  await user.inspect("release-placement-order");
  await user.link("default/first").click();
  await user.sees("Paused: a check has no data");
  await user.sees("<b>CHG-1</b>");
  await user.heading("Hosts").waitFor();
  await user.sees("vm-2.example.test");
  await user.inspect("release-order-no-data");
  await user.confirm("Waive the checks");
  await user.sees("Paused: stage completed");
  await user.sees("Waived by tripod:admin");
  await user.confirm("Resume");
  await user.sees("another user must approve it");
  assert.equal(await user.button("Approve").count(), 0);
  await user.confirm("Pause");
  await user.sees("Paused: by a user");
  await user.confirm("Resume");

  const approver = await Person.open(setting.atMember!);
  await approver.signIn("viewer");
  await approver.choose("Delivery", "Releases");
  await approver.sees("Trading hours");
  await approver.sees("Paused: approval required");
  await approver.inspect("release-list");
  await approver.link("default/first").click();
  await approver.button("Approve").waitFor();
  await approver.inspect("release-order");
  assert.equal(await approver.button("Abort").count(), 0);
  await approver.button("Approve").click();
  await approver.inspect("release-approval");
  await approver.button("Approve the stage").click();
  await user.sees(/Approved by .*viewer/);
  await user.page.locator(".title").getByText("Succeeded").waitFor();

  await user.link("Report").click();
  await user.sees("The evidence is verified");
  await user.inspect("release-report");
  const [download] = await Promise.all([user.page.waitForEvent("download"), user.button("Download").click()]);
  await download.saveAs(setting.report!);
  await ask("verify first");

  await ask("create second");
  await user.go("releases/default/second");
  await user.sees("Canary of revision 4");
  await user.confirm("Abort");
  await user.sees("Aborted: by a user");
  await user.sees("Rolled back");
  await user.inspect("release-order-aborted");
});
