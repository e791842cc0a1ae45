// Makes wide tables fit the page.

// A long name, path or key may break after its punctuation.
function allowBreaks(code) {
  if (code.textContent.length < 20 || code.children.length > 0) return;
  const parts = code.textContent.split(/(?<=[._/,=]|::)(?=\w{3})/);
  code.replaceChildren(...parts.flatMap((part) => [part, document.createElement("wbr")]).slice(0, -1));
}

function labelCells(table) {
  const titles = [...table.querySelectorAll("th")].map((head) => head.textContent);
  for (const cell of table.querySelectorAll("td")) {
    if (titles[cell.cellIndex]) cell.dataset.title = titles[cell.cellIndex];
  }
}

// On a phone, sentences in three or more columns would have one word in each line.
function stackIfCramped(table) {
  delete table.dataset.stacked;
  const width = document.querySelector(".md-content__inner").clientWidth;
  const hasSentences = [...table.querySelectorAll("td")].some((cell) => cell.textContent.length > 60);
  const isCramped = table.scrollWidth > width || (table.rows[0].cells.length > 2 && hasSentences);
  if (width < 560 && isCramped) table.dataset.stacked = "";
}

const tables = document.querySelectorAll(".md-typeset table:not([class])");
document.querySelectorAll(".md-typeset td code").forEach(allowBreaks);
tables.forEach(labelCells);
tables.forEach(stackIfCramped);
matchMedia("(orientation: portrait)").addEventListener("change", () => tables.forEach(stackIfCramped));
