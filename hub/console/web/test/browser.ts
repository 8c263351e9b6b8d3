// A person at a Chromium of their own, for the tests that test/browser starts.
import axe from "axe-core";
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createInterface } from "node:readline/promises";
import { chromium, type Browser, type Locator, type Page } from "playwright-core";

export const setting = JSON.parse(process.env.TRIPOD_BROWSER_SETTING ?? "{}") as Record<string, string>;

const wide = { width: 1440, height: 900 };
const phone = { width: 360, height: 740 };
const began = Date.now();
const browsers: Browser[] = [];
const people: Person[] = [];
/** What is wrong with a page does not end the test: one run names all of it. */
const faults = new Set<string>();
const fault = (text: string) => faults.has(text) || (faults.add(text), console.log(`FAULT ${text}`));

const answers = createInterface({ input: process.stdin })[Symbol.asyncIterator]();

/** Has the Go test do something, and returns its answer. */
export async function ask(request: string): Promise<string> {
  console.log(`ask: ${request}`);
  return String((await answers.next()).value);
}

export const tell = (line: string) => console.log(`${((Date.now() - began) / 1000).toFixed(1).padStart(7)}s  browser: ${line}`);

export class Person {
  /** Every host that the page has asked, and when it has opened each WebSocket. */
  readonly hosts = new Set<string>();
  readonly sockets: { url: string; at: number }[] = [];

  private constructor(readonly page: Page) {
    page.on("request", (request) => this.hosts.add(new URL(request.url()).host));
    page.on("response", (answer) => /\.(css|js)$/.test(answer.url()) && answer.status() >= 400 && fault(`${answer.url()}: ${answer.status()}`));
    page.on("websocket", (socket) => this.sockets.push({ url: socket.url(), at: Date.now() }));
    page.on("pageerror", (error) => fault(`${page.url()}: ${error.stack}`));
    page.on("console", (message) => /Content.Security.Policy|Trusted/i.test(message.text()) && fault(message.text()));
  }

  static async open(address: string): Promise<Person> {
    const executablePath = process.env.CHROMIUM ?? execFileSync("sh", ["-c", "command -v chromium"], { encoding: "utf8" }).trim();
    const args = [
      "--disable-gpu",
      "--disable-quic",
      "--no-first-run",
      "--disable-background-networking",
      "--disable-component-update",
      "--disable-sync",
      "--no-proxy-server",
    ];
    const browser = await chromium.launch({ executablePath, args });
    browsers.push(browser);
    const context = await browser.newContext({ viewport: wide, locale: "en-US", timezoneId: "UTC", ignoreHTTPSErrors: true });
    context.setDefaultTimeout(40_000);
    const person = new Person(await context.newPage());
    people.push(person);
    await person.page.goto(address);
    return person;
  }

  async signIn(name: string) {
    await this.button(/^Sign in with \d/).click();
    await this.page.getByLabel("Name").fill(name);
    await this.button("Sign in").click();
  }

  go = (page: string) => this.page.evaluate((hash) => void (location.hash = hash), `#/${page}`);
  button = (name: string | RegExp) => this.page.getByRole("button", { name, exact: true });
  heading = (name: string | RegExp) => this.page.getByRole("heading", { name, exact: true });
  link = (name: string | RegExp) => this.page.getByRole("link", { name, exact: true }).first();
  /** Opens a page from one of the navigation's menus. */
  async choose(menu: string, page: string) {
    const navigation = this.page.getByRole("navigation");
    await navigation.getByText(menu, { exact: true }).click();
    await navigation.getByRole("link", { name: page, exact: true }).click();
  }

  sees = (text: string | RegExp) => this.page.locator("main").getByText(text).filter({ visible: true }).first().waitFor();

  /** Presses a button, and then the button of the dialog that asks. */
  async confirm(action: string, asked = action) {
    await this.button(action).click();
    await this.page.getByRole("dialog").getByRole("button", { name: asked }).click();
  }

  /** Reaches a control with the Tab key alone, and presses a key there. */
  async byKeyboard(control: Locator, key = "Enter") {
    await control.waitFor();
    for (let presses = 0; !(await control.evaluate((element) => element === document.activeElement)); presses++) {
      assert(presses < 60, `the Tab key does not reach ${control}`);
      await this.page.keyboard.press("Tab");
    }
    await this.page.keyboard.press(key);
  }

  /** Checks the present page wide in English and on a phone in Chinese, and pictures it in both languages and sizes. */
  async inspect(name: string, size = wide) {
    await this.page.getByText("Reading…").first().waitFor({ state: "detached" });
    await this.page.setViewportSize(size);
    await this.#look(name, true);
    await this.#switchLanguage();
    await this.#look(`${name}-zh`, false);
    await this.page.setViewportSize(phone);
    await this.#look(`${name}-zh-phone`, true);
    await this.#switchLanguage();
    await this.#look(`${name}-phone`, false);
    await this.page.setViewportSize(wide);
    tell(`inspected ${name}`);
  }

  /** Works behind an open dialog too. */
  #switchLanguage = () => this.page.locator("header button[lang]").dispatchEvent("click");

  async #look(name: string, withAxe: boolean) {
    if (withAxe) {
      if (!(await this.page.evaluate(() => "axe" in window))) await this.page.evaluate(axe.source);
      const tags = ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa", "best-practice"];
      const run = (runOnly: string[]) =>
        (window as unknown as { axe: typeof axe }).axe.run({ runOnly, resultTypes: ["violations"], preload: false }).then((all) => all.violations);
      for (const { id, nodes } of await this.page.evaluate(run, tags)) fault(`${name}: ${id}: ${nodes[0]?.html}: ${nodes[0]?.failureSummary}`);
    }
    const beyond = await this.page.evaluate(() => document.documentElement.scrollWidth - innerWidth);
    if (beyond > 0) fault(`${name}: the page is ${beyond} pixels wider than the screen`);
    const fullPage = (await this.page.locator("dialog").count()) === 0;
    if (setting.pictures) await this.page.screenshot({ path: `${setting.pictures}/${name}.png`, fullPage, caret: "initial" });
  }
}

/** Runs a part that later ones can do without. If it fails, what each person sees is noted. */
export async function attempt(part: () => Promise<void>): Promise<void> {
  try {
    await part();
  } catch (error) {
    fault(error instanceof Error ? (error.stack ?? error.message) : String(error));
    for (const { page } of people) fault(`${page.url()} shows:\n${(await page.locator("body").innerText()).slice(0, 3000)}`);
  }
}

export async function play(script: () => Promise<void>): Promise<never> {
  await attempt(script);
  await Promise.all(browsers.map((browser) => browser.close()));
  process.exit(faults.size > 0 ? 1 : 0);
}
