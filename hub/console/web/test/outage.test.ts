// Scenario S62: test/multikind/scenario/consoleoutage_test.go has deployed an application whose pod crashes.
import { Person, play, setting } from "./browser";

await play(async () => {
  const person = await Person.open(setting.local ?? "");
  await person.link("crashing/web: No ready pod").click();
  await person.sees("Cause: No ready pod");
  await person.link("Read the log").waitFor();
  await person.inspect("outage");
  await person.button("中文").click();
  await person.sees("分发策略 web 的工作负载在所有集群中都没有就绪的 Pod。");
  await person.button("English").click();
  await person.link("Read the log").click();
  await person.sees("password authentication failed");
  await person.page.getByRole("navigation", { name: "Pages" }).getByText("Delivery").click();
  await person.inspect("menu");
});
