// The inspection page at a real hub, which test/console/inspection_test.go has set up.
import { ask, Person, play, setting } from "./browser";

await play(async () => {
  const user = await Person.open(setting.local!);
  await user.choose("Recovery", "Inspection");
  await user.sees("Inspection is disabled.");
  await ask("create the policy");
  await user.sees("cluster-2");
  await user.sees("cards.example.test");
  await user.sees("spec.inspection.dependencies");
  await user.inspect("inspection");
  await user.link("default/web").click();
  await user.heading("Inspection").waitFor();
  await user.sees("cannot run a prober in namespace default");
  await user.inspect("inspection-application");
});
