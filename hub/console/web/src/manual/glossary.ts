// Links the first use of each term on a page to the glossary, and shows its definition as a tooltip.

export interface Term {
  name: string;
  meaning: string;
}

// These terms are also ordinary words, so a match would often be wrong. 代理 means both agent and proxy.
const ambiguous = new Set([
  "move",
  "target",
  "view",
  "hold",
  "run",
  "slot",
  "route",
  "plan",
  "hook",
  "gateway",
  "template",
  "driver",
  "primary",
  "代理",
]);

/** Reads the glossary's table. A Chinese row has the English term in parentheses. */
export function parseGlossary(page: string): Term[] {
  const rows = page.split(":id=glossary\n")[1]?.matchAll(/^\| (.+?) \| (.+) \|$/gm) ?? [];
  return [...rows].slice(1).flatMap(([, names = "", meaning = ""]) => {
    const [own = "", english = own] = names.split(/[（）]/);
    const plain = meaning.replace(/\[([^\]]*)\]\([^)]*\)/g, "$1").replace(/[`*]/g, "");
    return ambiguous.has(english.split(",")[0]!) || ambiguous.has(own) ? [] : own.split(/, |、/).map((name) => ({ name, meaning: plain }));
  });
}

export function linkTerms(article: Element, terms: Term[], glossary: string): void {
  for (const { name, meaning } of terms.toSorted((a, b) => b.name.length - a.name.length)) {
    const pattern = new RegExp(/^[ -~]+$/.test(name) ? `\\b${name}s?\\b` : name, "i");
    const texts = document.createTreeWalker(article, NodeFilter.SHOW_TEXT);
    while (texts.nextNode()) {
      const text = texts.currentNode as Text;
      const found = pattern.exec(text.data);
      if (!found || text.parentElement?.closest("a, abbr, code, pre, svg, h1, h2, h3, h4, th")) continue;
      const word = new Range();
      word.setStart(text, found.index);
      word.setEnd(text, found.index + found[0].length);
      word.surroundContents(Object.assign(document.createElement("a"), { className: "term", href: glossary, title: meaning }));
      break;
    }
  }
}
