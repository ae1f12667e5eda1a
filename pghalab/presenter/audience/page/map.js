// Draws the map's grid of characters as SVG. Lines, bars and arrowheads are shapes, so that no font leaves gaps.
const WIDTH = 10; // of a character
const HEIGHT = 20;
const SHAPES = {
  "─": ["line", "m0 10h10"], "│": ["line", "m5 0v20"],
  "╌": ["line", "m2.5 10h5"], "╎": ["line", "m5 2.5v5m0 5v5"],
  "╭": ["line", "m5 20v-5q0-5 5-5"], "╮": ["line", "m5 20v-5q0-5-5-5"],
  "╰": ["line", "m5 0v5q0 5 5 5"], "╯": ["line", "m5 0v5q0 5-5 5"],
  "├": ["line", "m5 0v20m0-10h5"], "┤": ["line", "m5 0v20m0-10h-5"],
  "┬": ["line", "m0 10h10m-5 0v10"], "┴": ["line", "m0 10h10m-5 0v-10"], "┼": ["line", "m0 10h10m-5-10v20"],
  "▲": ["solid", "m5 7l6 13h-12z"], "▼": ["solid", "m5 13l6-13h-12z"],
  "▶": ["solid", "m10 10l-10-6v12z"], "◀": ["solid", "m0 10l10-6v12z"],
  "△": ["line", "m5 8l5 11h-10z"], "▽": ["line", "m5 12l5-11h-10z"],
  "█": ["solid", "m0 3h10v14h-10z"], "▄": ["solid", "m0 10h10v7h-10z"], "░": ["faint", "m0 3h10v14h-10z"],
};
const LINE = /([\u2500-\u257f▲▼△▽▶◀]+)/;

function create(tag, attributes, ...children) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(...children);
  return element;
}

// A lesson's diagram has the look of the map, and shrinks with the page instead of wrapping.
export function drawDiagram(text) {
  const toCell = (run) => ({ text: run, tone: LINE.test(run) ? "quiet" : "" });
  const picture = drawMap(text.split("\n").map((row) => row.split(LINE).map(toCell)), "");
  picture.style.maxWidth = `${picture.getAttribute("viewBox").split(" ")[2]}px`;
  return picture;
}

export function drawMap(lines, className) {
  const paths = new Map(); // classes -> path data: one path for each look, because separate ones show seams
  const texts = [];
  let columns = 0;
  lines.forEach((cells, row) => {
    let column = 0;
    for (const { text, tone, bold } of cells) {
      const letters = [];
      const centres = [];
      for (const character of text) {
        if (Object.hasOwn(SHAPES, character)) {
          const [kind, shape] = SHAPES[character];
          const classes = `${kind} ${tone}`;
          paths.set(classes, `${paths.get(classes) ?? ""}M${column * WIDTH} ${row * HEIGHT}${shape}`);
        } else {
          letters.push(character);
          centres.push((column + 0.5) * WIDTH);
        }
        column += 1;
      }
      if (letters.join("").trim()) {
        const attributes = { x: centres.join(" "), y: (row + 0.78) * HEIGHT, class: `${tone} ${bold ? "bold" : ""}` };
        texts.push(create("text", attributes, letters.join("")));
      }
    }
    columns = Math.max(columns, column);
  });
  const shapes = [...paths].map(([classes, d]) => create("path", { class: classes, d }));
  const viewBox = `0 0 ${columns * WIDTH} ${lines.length * HEIGHT}`;
  return create("svg", { class: className, viewBox, "aria-hidden": "true" }, ...shapes, ...texts);
}
