// The Markdown files of the repository, and the place that each has in the book.

import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";

import Slugger from "github-slugger";
import MarkdownIt from "markdown-it";

export const ROOT = fileURLToPath(new URL("../..", import.meta.url));
/** The front pages for users and for contributors. Their headings and lists are also the book's navigation. */
export const CONTENTS = "docs/README.md";
export const INTERNALS = "docs/internals/README.md";

const parser = new MarkdownIt({ html: true });

export const exists = (file) => existsSync(path.join(ROOT, file));
export const read = (file) => readFileSync(path.join(ROOT, file), "utf8");

/** The files that match a pattern of git and are not ignored, also those that are not committed yet. */
export function files(...patterns) {
  const options = ["ls-files", "-z", "--cached", "--others", "--exclude-standard", "--", ...patterns];
  const listed = execFileSync("git", options, { cwd: ROOT, encoding: "utf8" }).split("\0");
  return listed.filter((file) => file && exists(file));
}

/** A page's title, its anchors as GitHub makes them, and its links within the repository. */
export function parse(file) {
  const tokens = parser.parse(read(file), {});
  const headings = tokens
    .filter((_, index) => tokens[index - 1]?.type === "heading_open")
    .map((token) => token.children.map((child) => child.content).join(""));
  const links = tokens
    .flatMap((token) => token.children ?? [])
    .map((token) => token.attrGet("href") ?? token.attrGet("src"))
    .filter((href) => href && !/^[a-z]+:/.test(href))
    .map((href) => {
      const [relative, anchor] = href.split("#");
      return { href, anchor, target: relative ? path.join(path.dirname(file), relative) : file };
    });
  const slugger = new Slugger();
  return { title: headings[0], anchors: headings.map((heading) => slugger.slug(heading)), links };
}

export const isPicture = (file) => /\.(png|svg)$/.test(file);

/** The path of a file in the book. Pages of docs/ keep theirs, and all other files are below `repository`. */
export function placeOf(file) {
  const place = file.startsWith("docs/") ? file.slice("docs/".length) : `repository/${file}`;
  if (isPicture(file)) return place;
  return file.endsWith(".md") ? place.replace(/README\.md$/, "index.md") : `${place.replaceAll(".", "-")}.md`;
}

/** The sections of a front page with their pages. A page is a list item that begins with a link. */
export function sections(front) {
  const parts = read(front).split(/^## /m).slice(1);
  return parts.map((part) => ({
    title: part.split("\n")[0],
    pages: [...part.matchAll(/^- \[(.+?)\]\((.+?)\)/gm)].map(([, title, href]) => ({
      title: title.replaceAll("`", ""),
      file: path.join(path.dirname(front), href),
    })),
  }));
}

/** The section with all design decisions. */
export function decisions() {
  const pages = files("docs/decisions/*.md").sort().map((file) => ({ title: parse(file).title, file }));
  return { title: "Decisions", pages };
}
