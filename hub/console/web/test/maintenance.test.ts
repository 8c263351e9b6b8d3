// Scenario S86: test/multikind/scenario/maintenance_test.go has set the lab up.
import { Person, play, setting } from "./browser";

const { local = "", center = "" } = setting;

await play(async () => {
  const person = await Person.open(local);
  await person.go(`clusters/${center}`);
  await person.button("Start maintenance").click();
  await person.page.locator("dialog button.primary:enabled").waitFor();
  await person.inspect("maintenance-start");
  await person.button("Start the run").click();
  await person.sees("Safe to power off");
  await person.inspect("maintenance-drained");
  await person.go("");
  await person.sees("Under maintenance");
  await person.inspect("maintenance-map");
  await person.go(`clusters/${center}`);
  await person.link("Show the maintenance").click();
  await person.confirm("End the maintenance");
  await person.link("Report").waitFor({ timeout: 120_000 });
  await person.sees("is back in service");
  await person.inspect("maintenance-ended");
});
