// The traffic pages at a real hub with simulated agents, which test/console/traffic_test.go has set up.
import { ask, Person, play, setting } from "./browser";

await play(async () => {
  const user = await Person.open(setting.local!);
  await user.choose("Delivery", "Traffic");
  await user.sees("cluster-0 75%, cluster-1 25%");
  await user.inspect("traffic-list");
  await user.link("default/web").click();
  await user.sees(/cluster-\d: standby/);
  await user.link("default/shop").click();
  await user.heading("Traffic").waitFor();
  await user.inspect("traffic-application");
  await user.link("default/api").click();
  await user.sees("cluster-2: weight 0");
  await ask("lose cluster-2");
  await user.sees("cluster-2: lost");
  await user.sees("Outdated report");
  await ask("stall a gateway pod");
  await user.sees("Cluster cluster-1 has not proven the current route");
  await user.sees("1/2");
  await user.inspect("traffic");
  await user.button("中文").click();
  await ask("remove a gateway");
  await user.sees("集群 cluster-1 无法应用路由");
  await user.sees("Gateway edge/public does not exist");
});
