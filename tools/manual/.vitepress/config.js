import { slug } from "github-slugger";

import { CONTENTS, INTERNALS, ROOT, decisions, placeOf, sections } from "../pages.js";

// VitePress sends the next two functions to the browser as text, so they cannot use anything outside of themselves.

/** Drops filler words and endings, so that "how do I resume runs" finds "Resume a run". A spec is a test. */
function processTerm(term) {
  const word = term.toLowerCase().replace(/^specs?$/, "test");
  if (/^(an?|and|are|can|do|does|for|how|i|in|is|it|my|of|on|the|to|what|where|with)$/.test(word)) return null;
  return word.replace(/(?<=...)ie[sd]$/, "y").replace(/(?<=...)(ing|e[sd]?|(?<!s)s)$/, "");
}

/** Puts the pages for new users first, and those about the design and the history last. */
function boostDocument(address) {
  if (/\/(first-run|run|troubleshooting)\.html/.test(address)) return 1.5;
  return /\/(decisions|repository|internals)\//.test(address) ? 0.3 : 1;
}

/** Gives each cell of a table the title of its column, which the style sheet shows on narrow screens. */
function labelCells({ tokens }) {
  let titles = [];
  let column = 0;
  for (const [index, token] of tokens.entries()) {
    if (token.type === "table_open") titles = [];
    if (token.type === "tr_open") column = 0;
    if (token.type === "th_open") titles.push(tokens[index + 1].children.map((child) => child.content).join(""));
    if (token.type === "td_open") {
      if (titles[column]) token.attrSet("data-column", titles[column]);
      column += 1;
    }
  }
}

/** A section as a group of the sidebar. */
function group({ title, pages }) {
  return {
    text: title,
    collapsed: !["Start", "Guides", "Design", "Rules"].includes(title),
    items: pages.map((page) => ({ text: page.title, link: `/${placeOf(page.file).replace(/(index)?\.md$/, "")}` })),
  };
}

const forContributors = [...sections(INTERNALS), decisions()].map(group);

export default {
  title: "Multibeam",
  description: "Run Kubernetes' conformance suite, or any Ginkgo suite, in parallel",
  base: process.env.MANUAL_BASE ?? "/",
  srcDir: "pages",
  outDir: `${ROOT}/target/manual`,
  markdown: {
    // A page must have the same anchors and the same text as on GitHub.
    anchor: { slugify: slug },
    attrs: { disable: true },
    linkify: false,
    languageAlias: { console: "bash" },
    config(markdown) {
      markdown.core.ruler.push("label-cells", labelCells);
      // Without `v-pre`, Vue would evaluate `${{ … }}` in code.
      markdown.renderer.rules.code_inline = (tokens, index) =>
        `<code v-pre>${markdown.utils.escapeHtml(tokens[index].content)}</code>`;
    },
  },
  // The index of the search is large, and is loaded only for a search.
  vite: { build: { chunkSizeWarningLimit: 2000 } },
  themeConfig: {
    outline: [2, 3],
    sidebar: { "/internals/": forContributors, "/decisions/": forContributors, "/": sections(CONTENTS).map(group) },
    search: {
      provider: "local",
      options: {
        detailedView: true,
        miniSearch: { options: { processTerm }, searchOptions: { fuzzy: 0.1, boostDocument } },
      },
    },
  },
};
