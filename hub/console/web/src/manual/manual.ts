// Configures Docsify, which renders the manual. internal/manualsite serves the pages and the navigation.
import { linkTerms, parseGlossary } from "./glossary";
import "./manual.css";

interface Mermaid {
  initialize(config: object): void;
  run(options: { nodes: Element[] }): Promise<void>;
}
declare const mermaid: Mermaid;

const chinese = "/docs/zh/";
const pageOf = (): string => location.hash.slice(1).split("?")[0] ?? "/";

function addLanguageLink(article: Element, page: string): void {
  const home = page === "/" || /^\/(docs\/zh\/)?README$/.test(page);
  const [label, other] = page.startsWith(chinese) ? ["English", page.replace(chinese, "/docs/")] : ["中文", page.replace("/docs/", chinese)];
  if (home || !/^\/docs\/(zh\/)?[^/]+$/.test(page)) return; // A README has its own link, and the other pages are not translated.
  const link = Object.assign(document.createElement("a"), { className: "language", href: `#${other}`, textContent: label });
  void fetch(`.${other}.md`, { method: "HEAD" }).then(({ ok }) => ok && article.prepend(link));
}

async function addTerms(article: Element, page: string): Promise<void> {
  const concepts = page.startsWith(chinese) ? `${chinese}concepts` : "/docs/concepts";
  if (page === concepts) return;
  const terms = parseGlossary(await (await fetch(`.${concepts}.md`)).text());
  if (page === pageOf()) linkTerms(article, terms, `#${concepts}?id=glossary`);
}

let mermaidLoaded: Promise<unknown> | undefined;

/** Loads Mermaid only for a page that needs it, because it is ten times as large as the rest of the site. */
async function drawDiagrams(article: Element): Promise<void> {
  const nodes = [...article.querySelectorAll('pre[data-lang="mermaid"]')].map((source) => {
    const diagram = Object.assign(document.createElement("pre"), { className: "diagram", textContent: source.textContent });
    source.replaceWith(diagram);
    return diagram;
  });
  if (nodes.length === 0) return;
  await (mermaidLoaded ??= new Promise((onload) =>
    document.head.append(Object.assign(document.createElement("script"), { src: "mermaid.js", onload })),
  ));
  mermaid.initialize({ startOnLoad: false, theme: "neutral" });
  await mermaid.run({ nodes });
}

function decorate(): void {
  const article = document.querySelector(".markdown-section")!;
  const page = pageOf();
  document.documentElement.lang = page.startsWith(chinese) ? "zh-CN" : "en";
  addLanguageLink(article, page);
  void drawDiagrams(article);
  void addTerms(article, page);
}

if (!location.hash && navigator.language.startsWith("zh")) location.hash = `${chinese}README`;

Object.assign(window, {
  $docsify: {
    name: "Tripod",
    nameLink: { [chinese]: `#${chinese}README`, "/": "#/" },
    loadSidebar: true,
    subMaxLevel: 2,
    auto2top: true,
    noEmoji: true,
    notFoundPage: false,
    search: {
      depth: 3,
      // The stored index expires soon, because an upgrade of the hub changes the pages.
      maxAge: 3600 * 1000,
      pathNamespaces: ["/docs/zh"],
      placeholder: { [chinese]: "搜索", "/": "Search" },
      noData: { [chinese]: "没有结果", "/": "No results" },
      resultSource: "page",
    },
    plugins: [(hook: { doneEach(run: () => void): void }) => hook.doneEach(decorate)],
  },
});
