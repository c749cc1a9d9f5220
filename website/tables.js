// Prepares tables with sentences for narrow screens, where manual.css shows each row as a list of labelled cells.
"use strict";

for (const table of document.querySelectorAll("main table")) {
  const labels = [...table.querySelectorAll("th")].map((heading) => heading.textContent);
  const cells = [...table.querySelectorAll("td")];
  for (const cell of cells) cell.dataset.label = labels[cell.cellIndex];
  table.classList.toggle("sentences", labels.length > 2 && cells.some((cell) => cell.textContent.length > 60));
}
