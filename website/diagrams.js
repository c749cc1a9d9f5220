// Draws the code blocks in the language `mermaid`, as GitHub does. Only pages with such a block load the library.
"use strict";

(() => {
  const diagrams = [...document.querySelectorAll("code.language-mermaid")].map((code) => {
    const figure = document.createElement("figure");
    figure.className = "diagram";
    code.parentElement.replaceWith(figure);
    return { figure, text: code.textContent };
  });
  if (diagrams.length === 0) return;

  let drawnTheme;
  let drawings = 0;

  async function draw() {
    const theme = getComputedStyle(document.documentElement).colorScheme === "dark" ? "dark" : "neutral";
    if (theme === drawnTheme) return;
    const isFirst = !drawnTheme;
    drawnTheme = theme;
    // With the default spacing, the labels of neighbouring edges overlap.
    mermaid.initialize({ startOnLoad: false, theme, fontFamily: "sans-serif", state: { rankSpacing: 80 } });
    for (const { figure, text } of diagrams) {
      figure.innerHTML = (await mermaid.render(`diagram-${drawings++}`, text)).svg;
      // On a narrow screen, a diagram scrolls before its text becomes too small to read.
      const svg = figure.firstElementChild;
      svg.style.minWidth = `${0.6 * svg.viewBox.baseVal.width}px`;
    }
    // The diagrams have moved the headings below them.
    if (isFirst) document.querySelector(":target")?.scrollIntoView();
  }

  const script = document.createElement("script");
  script.src = `${path_to_root}mermaid.js`;
  script.onload = () => {
    draw();
    new MutationObserver(draw).observe(document.documentElement, { attributeFilter: ["class"] });
  };
  document.head.append(script);
})();
