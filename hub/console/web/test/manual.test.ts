// test/console/manual_test.go has started a hub and `tripodctl manual`.
import assert from "node:assert/strict";
import { Person, play, setting } from "./browser";

await play(async () => {
  for (const [name, address = ""] of Object.entries({ hub: setting.atMember, offline: setting.offline })) {
    const reader = await Person.open(address);
    const { page } = reader;
    const picture = (title: string) => setting.pictures && page.screenshot({ path: `${setting.pictures}/manual-${name}-${title}.png` });
    const article = page.locator("article");
    await page.waitForFunction(() => document.querySelector<HTMLImageElement>("article img")?.naturalWidth);
    await picture("home");

    await page.locator(".sidebar-nav").getByRole("link", { name: "Concepts" }).click();
    await article.locator(".diagram svg").getByText("tripod-guard + primary").waitFor();
    await picture("concepts");

    await page.getByRole("searchbox").fill("resumeAtEpoch");
    await page.locator(".results-panel a", { hasText: "After a loss" }).click();
    await article.getByRole("heading", { name: "After a loss" }).waitFor();
    assert.match((await article.locator("a.term", { hasText: /^hub$/i }).getAttribute("title")) ?? "", /control plane/);
    await picture("search");

    await page.getByRole("searchbox").fill("");
    await article.getByRole("link", { name: "中文" }).click();
    await page.locator(".sidebar-nav").getByRole("link", { name: "快速入门" }).waitFor();
    await article.locator("a.term").first().waitFor();
    await picture("chinese");
    await page.waitForFunction(
      () => {
        const box = document.querySelector<HTMLInputElement>("input[type=search]")!;
        box.value = "摘除";
        box.dispatchEvent(new Event("input"));
        return document.querySelector('.results-panel a[href*="docs/zh/isolation"]');
      },
      undefined,
      { polling: 500 },
    );

    assert.deepEqual([...reader.hosts], [new URL(address).host]);
  }
});
