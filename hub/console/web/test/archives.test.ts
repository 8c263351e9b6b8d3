// test/console/archives_test.go has started a hub with a database that has no BackupPolicy.
import { ask, Person, play, setting } from "./browser";

await play(async () => {
  const person = await Person.open(setting.local ?? "");
  await person.go("applications/default/shop");
  await person.sees("Tripod has no backup");
  await ask("archive the database");
  await person.sees("segment <b>7</b> is missing");
  await person.page.getByText("Tripod has no backup").waitFor({ state: "detached" });
  await person.inspect("archives");
  await person.go("inventory/archives");
  await person.sees(/Not archiving|Lagging/);
  await person.inspect("archive-list");
  await person.go("audit/compliance");
  await person.sees("db · north");
  await person.inspect("archive-compliance");
});
