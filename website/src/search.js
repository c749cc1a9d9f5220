// Improves the search of mdBook, whose index splits `quorum-commit-wait` into three common words.
"use strict";

function improveSearch() {
  const searchWords = elasticlunr.Index.prototype.search;

  elasticlunr.Index.prototype.search = function (query, options) {
    const terms = query.toLowerCase().split(/\s+/);
    const names = terms.filter((term) => term.includes("-"));
    const results = searchWords.call(this, query, options).map((result) => {
      const { title, body } = this.documentStore.getDoc(result.ref);
      return { ...result, text: `${title} ${body}`.toLowerCase(), page: window.search.doc_urls[result.ref] };
    });
    const exact = results.filter(({ text }) => names.every((name) => text.includes(name)));

    // The pages that define the directives come first for such a name, and the pages for developers come last.
    const definesDirectives = (page) => names.length > 0 && /^reference\/(configuration|sentinel)\./.test(page);
    const rank = ({ page }) => (page.startsWith("internals/") ? 2 : definesDirectives(page) ? 0 : 1);
    return (exact.length > 0 ? exact : results).sort((a, b) => rank(a) - rank(b));
  };
}

// An address with `?search=` starts a search before mdBook's `additional-js` has loaded, so this file is in the head.
document.addEventListener("load", (event) => /\/elasticlunr[^/]*$/.test(event.target.src) && improveSearch(), { capture: true });
