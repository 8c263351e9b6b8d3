// Scenario S62 for applications without a database: test/multikind/scenario/console_test.go has set the lab up.
import { ask, attempt, Person, play, setting } from "./browser";

const { local = "", papers = "" } = setting;

await play(async () => {
  const person = await Person.open(local);
  await attempt(() => moveStandby(person));
  await restore(person);
  await person.go("");
  await person.inspect("map-of-three-ways");
});

async function moveStandby(person: Person) {
  await person.go("applications/storefront/storefront");
  await person.sees("kept stopped");
  await person.inspect("standby");
  await person.button("Switch over").click();
  await order(person, "north-2", "standby-order");
  await person.sees("The run is completed");
}

async function restore(person: Person) {
  await person.go(`applications/${papers}`);
  await person.sees("Restored and checked");
  await person.inspect("backups");
  await person.button("Restore").first().click();
  await order(person, "north-2", "restore-order");
  await person.sees("another user must approve it");
  await person.confirm("Abort");
  await person.confirm("Run again", "Start the run");
  await person.sees("another user must approve it");
  await ask(`approve ${person.page.url().split("/").at(-1)}`);
  await person.link("Report").waitFor({ timeout: 240_000 });
  await person.sees("The run is completed");
  await person.inspect("restore");
  await person.go(`applications/${papers}`);
  await person.button("Back up now").click();
  await person.sees("Being taken");
}

async function order(person: Person, target: string, picture: string) {
  await person.page.getByLabel("Target").selectOption(target);
  await person.page.locator("dialog button:is(.primary, .danger):enabled").waitFor();
  await person.inspect(picture);
  await person.button("Start the run").click();
}
