// Writes ../dist and the manual's site, which the hub embeds; with the argument "tests", the tests into .build.
import { build } from "esbuild";
import { copyFileSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";

const target = ["chrome117", "firefox124", "safari17.4"];

if (process.argv[2] === "tests") {
  await build({ entryPoints: ["test/*.test.ts"], outdir: ".build", bundle: true, packages: "external", platform: "node", format: "esm" });
} else {
  rmSync("../dist", { recursive: true, force: true });
  await build({
    entryPoints: { console: "src/main.tsx" },
    outdir: "../dist",
    bundle: true,
    splitting: true,
    minify: true,
    format: "esm",
    charset: "utf8",
    legalComments: "none",
    lineLimit: 500,
    target,
  });
  for (const file of ["index.html", "icon.svg"]) copyFileSync(`src/${file}`, `../dist/${file}`);
  writeFileSync("../dist/licenses.txt", licenses());
  await buildManual("../../../internal/manualsite/dist");
}

async function buildManual(outdir) {
  rmSync(outdir, { recursive: true, force: true });
  await build({ entryPoints: ["src/manual/manual.ts"], outdir, bundle: true, minify: true, charset: "utf8", lineLimit: 500, target });
  const copies = {
    "index.html": "src/manual/index.html",
    "icon.svg": "src/icon.svg",
    "licenses.txt": "../dist/licenses.txt",
    "docsify.js": "node_modules/docsify/dist/docsify.min.js",
    "docsify.css": "node_modules/docsify/dist/themes/core.min.css",
    "search.js": "node_modules/docsify/dist/plugins/search.min.js",
    "mermaid.js": "node_modules/@mermaid-js/tiny/dist/mermaid.tiny.js",
    "mermaid-notices.txt": "node_modules/@mermaid-js/tiny/THIRD_PARTY_NOTICES",
  };
  for (const [name, source] of Object.entries(copies)) copyFileSync(source, `${outdir}/${name}`);
}

/** The licenses of all packages that are not only for development. */
function licenses() {
  const { packages } = JSON.parse(readFileSync("package-lock.json", "utf8"));
  const shipped = Object.entries(packages).filter(([folder, { dev }]) => folder && !dev);
  const text = (folder) => readFileSync(`${folder}/${readdirSync(folder).find((name) => /^licen[sc]e/i.test(name))}`, "utf8");
  return shipped.map(([folder, { version }]) => `${folder.replace("node_modules/", "")} ${version}\n\n${text(folder)}`).join("\n\n");
}
