// The cell pages at a real hub with simulated agents and databases, which test/console/cells_test.go has set up.
import assert from "node:assert/strict";
import { ask, Person, play, setting } from "./browser";

await play(async () => {
  const user = await Person.open(setting.local!);
  await user.sees("20% of bank/accounts");
  await user.choose("Delivery", "Cells");
  await user.sees("south-1 20%");
  await user.inspect("cells-list");
  await user.link("bank/accounts").click();
  await user.button("Rebalance").click();
  await user.sees("There is nothing to move");
  assert(await user.button("Start the run").isDisabled());
  await user.button("Cancel").click();

  await ask("stall the copy");
  await user.button("Move slots").click();
  await user.page.getByLabel("Slots, such as").fill("449-300");
  await user.sees("ascending range");
  await user.page.getByLabel("Slots, such as").fill("300-449");
  await user.sees("ledger-b → ledger-c");
  await user.inspect("cells-dialog");
  await user.button("Start the run").click();
  await user.sees("40,000 of about 120,000");
  await user.inspect("cells-run");
  await user.link("Map").click();
  await user.heading("Moving slots").waitFor();
  await user.inspect("cells-map");
  await user.link("bank/accounts").click();
  await user.page.getByRole("img", { name: "ledger-c 300-399: Receives the copy" }).waitFor();
  await user.inspect("cells");
  await user.link("Follow the move").click();
  await ask("stall the write pause");
  await user.page.getByRole("img", { name: "300-399: Writes are paused" }).waitFor();
  await user.sees("Rolled back"); // The pause limit ends the run.

  await ask("continue");
  await user.confirm("Run again", "Start the run");
  await user.sees("The run is completed");
  await user.link("Report").click();
  await user.sees("Pause writes to slots 400-449");
  await user.inspect("cells-report");
  await user.go("cells/bank/accounts");
  await user.button("中文").click();
  await ask("violate a rule"); // The hub examines the schemas again after the move.
  await user.confirm("排空单元", "发起任务");
  await user.sees("任务完成");
  await user.go("cells/bank/accounts");
  await user.sees('ALTER TABLE public."<b>entries"');
  await user.inspect("cells-findings");
  await user.link("总览").click();
  await user.sees("bank/accounts 的 0%");
});
