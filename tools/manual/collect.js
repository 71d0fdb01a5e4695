// Copies the book's pages into ./pages, with all files that they link to. So no link depends on where the repository
// is hosted.

import { copyFileSync, mkdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import path from "node:path";

import { ROOT, files, isPicture, parse, placeOf, read } from "./pages.js";

const PAGES = path.join(ROOT, "tools/manual/pages");
const wanted = new Set(files("docs/*.md"));

/** The text of a page with links to places in the book. Adds the linked files to `wanted`. */
function relinked(file) {
  let text = read(file);
  for (const { href, target, anchor } of parse(file).links) {
    if (statSync(path.join(ROOT, target)).isDirectory()) {
      throw new Error(`${file}: expected a link to a file, found the directory ${href}`);
    }
    wanted.add(target);
    text = text.replaceAll(`](${href})`, `](/${placeOf(target)}${anchor ? `#${anchor}` : ""})`);
  }
  return text;
}

/** A page that shows an example or a source file. */
function listing(file) {
  return `---\nsearch: false\n---\n\n# ${file}\n\n~~~~${path.extname(file).slice(1)}\n${read(file)}~~~~\n`;
}

rmSync(PAGES, { recursive: true, force: true });
// The loop also visits what `relinked` adds to the set.
for (const file of wanted) {
  const copy = path.join(PAGES, placeOf(file));
  mkdirSync(path.dirname(copy), { recursive: true });
  if (isPicture(file)) copyFileSync(path.join(ROOT, file), copy);
  else writeFileSync(copy, file.endsWith(".md") ? relinked(file) : listing(file));
}
