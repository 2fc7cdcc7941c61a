// Bundles the console into ./dist with the libraries in ./node_modules. `build` runs this file in
// the output directory.
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { basename, join } from "node:path";
import { gzipSync } from "node:zlib";

const MAX_COMPRESSED_BYTES = 200_000;
const LIBRARIES = ["@noble/hashes", "preact", "uplot"];

const sources = join(import.meta.dirname, "src");
const esbuild = createRequire(join(process.cwd(), "package.json"))("esbuild");

function licenceComment(library) {
  return `/*! ${library}\n\n${readFileSync(`node_modules/${library}/LICENSE`, "utf8").trim()}\n*/`;
}

const { outputFiles } = await esbuild.build({
  entryPoints: [{ in: join(sources, "main.tsx"), out: "console" }],
  // An alias is resolved in the working directory, so a node_modules beside the sources is ignored.
  alias: Object.fromEntries(LIBRARIES.map((library) => [library, library])),
  banner: { js: LIBRARIES.map(licenceComment).join("\n"), css: licenceComment("uplot") },
  bundle: true,
  format: "esm",
  jsx: "automatic",
  jsxImportSource: "preact",
  minify: true,
  outdir: "dist",
  target: ["chrome117", "firefox121", "safari16.4"],
  write: false,
});

const files = [
  ...outputFiles.map((file) => [basename(file.path), file.contents]),
  ...["index.html", "icon.svg"].map((name) => [name, readFileSync(join(sources, name))]),
].map(([name, contents]) => {
  const compressed = gzipSync(contents, { level: 9 });
  // This byte of the header names the operating system. A fixed value keeps the file reproducible.
  compressed[9] = 255;
  return { name, contents, compressed };
});

const total = files.reduce((sum, file) => sum + file.compressed.length, 0);
if (total > MAX_COMPRESSED_BYTES) {
  console.error(`The console has ${total} bytes compressed. The limit is ${MAX_COMPRESSED_BYTES}.`);
  process.exit(1);
}

rmSync("dist", { recursive: true, force: true });
mkdirSync("dist");
for (const { name, contents, compressed } of files) {
  writeFileSync(join("dist", name), contents);
  writeFileSync(join("dist", `${name}.gz`), compressed);
}
console.log(`The console has ${total} bytes compressed.`);
