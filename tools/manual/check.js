// Fails if a link or an anchor leads nowhere, if a page or a crate is missing from its list, or if the manual is too long.

import path from "node:path";

import { CONTENTS, INTERNALS, decisions, exists, files, parse, read, sections } from "./pages.js";

/** About two hours of reading. */
const MAX_WORDS = 32000;

const pages = new Map(files("*.md").map((file) => [file, parse(file)]));
const mistakes = [];
let checked = 0;

function checkLink(file, { href, target, anchor }) {
  checked += 1;
  if (!exists(target)) {
    mistakes.push(`${file}: ${href} leads to no file`);
  } else if (anchor && pages.has(target) && !pages.get(target).anchors.includes(anchor)) {
    mistakes.push(`${file}: ${href} leads to no heading`);
  }
}

for (const [file, { links }] of pages) {
  for (const link of links) checkLink(file, link);
}

// Messages and comments name pages too.
for (const file of files("crates/*/src/*.rs", "action.yml", "examples/*.yaml")) {
  for (const [href, target, anchor] of read(file).matchAll(/(?<![\w/])(docs\/[\w/-]+\.md)(?:#([\w-]+))?/g)) {
    checkLink(file, { href, target, anchor });
  }
}

// The Debian package has the manual, and its units point to it.
for (const file of files("deploy/systemd/*")) {
  for (const [href, page] of read(file).matchAll(/\/usr\/share\/doc\/multibeam\/(\S+\.md)/g)) {
    checkLink(file, { href, target: `docs/${page}` });
  }
}

const all = [...sections(CONTENTS), ...sections(INTERNALS), decisions()];
const listed = new Set([CONTENTS, INTERNALS, ...all.flatMap((section) => section.pages.map((page) => page.file))]);
for (const file of files("docs/*.md")) {
  if (!listed.has(file)) mistakes.push(`${file} is in no section of ${CONTENTS} or ${INTERNALS}`);
}

const guides = files(":(glob)docs/*.md", "docs/reference/monitoring.md");
const words = guides.flatMap((file) => read(file).match(/\S+/g)).length;
if (words > MAX_WORDS) mistakes.push(`the manual has ${words} words, expected at most ${MAX_WORDS}`);

for (const manifest of files(":(glob)crates/*/Cargo.toml")) {
  const crate = path.basename(path.dirname(manifest));
  if (!read("crates/README.md").includes(`\n| \`${crate}\` |`)) mistakes.push(`crates/README.md: ${crate} has no row`);
}

for (const mistake of mistakes) console.error(mistake);
console.log(`${words} words, ${checked} links, ${mistakes.length} mistakes`);
process.exitCode = mistakes.length > 0 ? 1 : 0;
