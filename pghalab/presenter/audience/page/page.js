// Shows the presenter's steps. Text is only ever set as text, never as HTML.
import { drawDiagram, drawMap } from "./map.js";

const byId = (id) => document.getElementById(id);
const entries = new Map(); // step id -> {data, element}
const answers = new Map(); // step id -> {answer, at}: the viewer's own
const TAGS = new Set(["p", "strong", "em", "s", "ul", "ol", "li", "blockquote", "table", "thead", "tbody", "tr", "th",
  "td", "h4", "code", "br", "hr"]);
const PARTS = ["head", "text", "question", "command", "output", "checks", "measured", "predictions", "explanation",
  "conclusion"];
const SILENCE = 25000; // milliseconds without data after which the connection counts as lost
const CHECK_INTERVAL = 3000; // milliseconds
const CHECKS = { holds: "✓ ", fails: "✗ ", unknown: "? ", pending: "○ " };
let source = null;
let heard = 0;
let consoleId = null;
let current = "";
let reached = ""; // the step that the page scrolled to last
let following = true;
let drawnMap = "";

// The connection

function connect() {
  source?.close();
  source = new EventSource("stream");
  heard = Date.now();
  const listen = (name, handle) => source.addEventListener(name, ({ data }) => {
    heard = Date.now();
    handle(JSON.parse(data));
  });
  listen("status", showStatus);
  listen("entry", showEntry);
  listen("answered", ({ step, answer }) => {
    answers.set(step, { answer, at: null });
    if (entries.has(step)) showEntry(entries.get(step).data);
  });
  listen("alive", () => {});
  source.addEventListener("error", () => notify("No connection to the presenter. Trying again…"));
}

// A browser does not reconnect after a refusal, and does not notice a lost network.
async function watchConnection() {
  const refused = source.readyState === EventSource.CLOSED;
  if (refused && await addressHasChanged()) {
    notify("The address of this page has changed. Ask the presenter for the new one.");
    return;
  }
  if (refused || Date.now() - heard > SILENCE) {
    notify("No connection to the presenter. Trying again…");
    connect();
  }
  setTimeout(watchConnection, CHECK_INTERVAL);
}

// An event stream does not report why it was refused, so ask for a small file under the same address.
async function addressHasChanged() {
  try {
    return [403, 410].includes((await fetch("icon.svg", { signal: AbortSignal.timeout?.(CHECK_INTERVAL) })).status);
  } catch {
    return false; // no network
  }
}

function notify(text) {
  setText("notice", text);
  // Without a connection, the map is no longer live.
  byId("map").classList.toggle("stale", Boolean(text));
}

// A screen reader repeats a status whenever it is set.
function setText(id, text) {
  const element = byId(id);
  if (element.textContent !== text) element.textContent = text;
  element.toggleAttribute("hidden", !text);
}

function showMap(map) {
  const key = JSON.stringify(map);
  if (key === drawnMap) return;
  drawnMap = key;
  document.body.classList.toggle("with-map", Boolean(map));
  byId("map").hidden = !map;
  byId("map").setAttribute("aria-label", map ? `Map of the cluster: ${map.description}` : "");
  byId("map").replaceChildren(...(map ? [drawMap(map.small, "small"), drawMap(map.large, "large")] : []));
}

function showStatus(status) {
  if (consoleId !== status.console) {
    consoleId = status.console;
    entries.clear();
    reached = "";
    byId("steps").replaceChildren();
  }
  notify(status.notice);
  setText("recording", status.recording);
  setText("cluster", status.cluster || "pghalab");
  byId("cluster").classList.toggle("alarm", status.alarm);
  setText("setup-progress", status.setup_progress);
  showMap(status.map);
  showHandout(status.handout_lessons);
  if (current !== status.current) {
    current = status.current;
    markCurrent();
  }
  follow();
}

function showHandout(lessons) {
  const offer = byId("handout");
  offer.hidden = !lessons;
  offer.firstChild.textContent = `Download the handout (${lessons} ${lessons === 1 ? "lesson" : "lessons"})`;
}

// Entries

function create(tag, properties = {}, ...children) {
  const element = Object.assign(document.createElement(tag), properties);
  element.append(...children);
  return element;
}

function render(node) {
  if (typeof node === "string") return node;
  const [tag, ...children] = node;
  if (tag === "a") {
    const [href, ...text] = children;
    return create("a", { href, target: "_blank", rel: "noreferrer" }, ...text.map(render));
  }
  if (tag === "diagram") {
    const figure = create("figure", { className: "diagram" }, drawDiagram(children[0]));
    figure.setAttribute("role", "img");
    figure.setAttribute("aria-label", `Diagram: ${children[0].replace(/[\s\u2500-\u257f]+/g, " ").trim()}`);
    return figure;
  }
  if (tag === "pre") {
    const [, code] = children;
    return create("pre", {}, code);
  }
  if (tag === "ol") {
    const [start, ...items] = children;
    return create("ol", { start: Number(start) }, ...items.map(render));
  }
  return create(TAGS.has(tag) ? tag : "span", {}, ...children.map(render));
}

function showEntry(data) {
  let entry = entries.get(data.step);
  if (!entry) {
    entry = { element: create("article", { id: `step-${data.step}` }), parts: {}, keys: {} };
    entries.set(data.step, entry);
    for (const name of PARTS) {
      entry.parts[name] = create("section", { className: name, hidden: true });
      entry.element.append(entry.parts[name]);
    }
    entry.parts.checks.setAttribute("aria-live", "polite");
  }
  entry.data = data;
  place(entry);
  update(entry, "head", [data.lesson, data.title], () => [
    create("p", { className: "lesson", textContent: data.lesson }), create("h2", { textContent: data.title }),
  ]);
  update(entry, "text", data.text, () => data.text.map(render));
  update(entry, "question", [data.question, data.estimate, answers.get(data.step)], () =>
    data.question ? question(data) : data.estimate ? estimate(data) : []);
  update(entry, "command", [data.where, data.command, data.action, data.is_solution], () => command(data));
  showOutput(entry);
  update(entry, "checks", data.checks, () => [
    create("ul", {}, ...data.checks.map(({ text, result }) => create("li", { className: result }, CHECKS[result] + text))),
  ]);
  update(entry, "measured", data.measurements, () => data.measurements.map(measurement));
  update(entry, "explanation", data.explanation, () => data.explanation.map(render));
  update(entry, "predictions", data.predictions, () => data.predictions.flatMap(prediction));
  update(entry, "conclusion", data.conclusion, () => conclusion(data.conclusion));
  markCurrent();
  follow();
}

// Parts that did not change keep their elements, and with them the reader's selection.
function update(entry, name, value, build) {
  const key = JSON.stringify(value);
  if (entry.keys[name] === key) return;
  entry.keys[name] = key;
  const part = entry.parts[name];
  const children = value?.length === 0 || !value ? [] : build();
  part.replaceChildren(...children);
  part.hidden = children.length === 0;
}

function place(entry) {
  if (entry.element.isConnected) return;
  const next = [...entries.values()].filter(({ element, data }) => element.isConnected && data.position > entry.data.position)
    .sort((a, b) => a.data.position - b.data.position)[0];
  byId("steps").insertBefore(entry.element, next?.element ?? null);
}

function command({ where, command: text, action, is_solution: isSolution }) {
  if (!text) return action ? [create("p", { textContent: action })] : [];
  const button = create("button", { type: "button", textContent: "Copy" });
  button.addEventListener("click", () => copy(text, button));
  const label = isSolution ? `Solution · ${where}` : where;
  return [create("p", { className: "where", textContent: label }), button, create("pre", { textContent: text })];
}

function showOutput(entry) {
  const { output, status } = entry.data;
  const part = entry.parts.output;
  part.hidden = !output && !status;
  if (part.hidden) return;
  if (!part.firstChild) part.append(create("p", { className: "status" }), create("pre", { tabIndex: 0 }));
  const [label, view] = part.children;
  label.textContent = status ? `Output · ${status}` : "Output";
  view.hidden = !output;
  const text = view.firstChild ?? view.appendChild(document.createTextNode(""));
  if (text.data === output) return;
  const atEnd = view.scrollHeight - view.scrollTop - view.clientHeight < 30;
  // Appending keeps a selection; replacing does not.
  if (output.startsWith(text.data)) text.appendData(output.slice(text.data.length));
  else text.data = output;
  if (atEnd) view.scrollTop = view.scrollHeight;
}

function conclusion({ title, rule, figures, manual }) {
  const label = (text) => create("p", { className: "label", textContent: text });
  const parts = [create("h3", { textContent: title })];
  if (rule.length) parts.push(create("p", { className: "rule" }, ...rule.map(render)));
  if (figures.length) parts.push(label("You measured"));
  for (const figure of figures) {
    parts.push(create("p", {}, ...figure.label.map(render), " ", create("strong", { textContent: figure.value })));
  }
  if (manual) parts.push(label("In the manual"), create("p", {}, render(["a", manual, manual])));
  return parts;
}

function markCurrent() {
  for (const [step, { element }] of entries) {
    if (step === current) element.setAttribute("aria-current", "step");
    else element.removeAttribute("aria-current");
  }
}

// Questions

// The viewer's own answer; null if there is none. A question that is asked again starts without one.
function ownAnswer(step, asked) {
  const own = answers.get(step);
  if (!own) return null;
  own.at ??= asked.asked_at;
  return own.at === asked.asked_at || !asked.open ? own.answer : null;
}

function question({ step, question: asked }) {
  const chosen = ownAnswer(step, asked);
  const total = asked.votes.reduce((sum, count) => sum + count, 0);
  const options = asked.options.map((text, option) => {
    const item = create("li", { className: option === asked.right ? "right" : "" });
    const label = [create("b", { textContent: `${option === asked.right ? "✓ " : ""}${"abcd"[option]} ` }), ...text.map(render)];
    if (asked.open) {
      const button = create("button", { type: "button" }, ...label);
      button.setAttribute("aria-pressed", String(option === chosen));
      button.addEventListener("click", async () => {
        if (await sendAnswer(step, asked, option)) byId(`step-${step}`).querySelectorAll(".question button")[option]?.focus();
      });
      item.append(button);
      return item;
    }
    item.append(create("span", {}, ...label));
    if (option === chosen) item.append(create("em", { textContent: " your vote" }));
    if (total) {
      item.append(create("span", { className: "count", textContent: `${asked.votes[option]}` }),
        create("meter", { max: total, value: asked.votes[option], title: `${asked.votes[option]} of ${total} votes` }));
    }
    return item;
  });
  const hint = !asked.open ? asked.note : chosen === null ? "Choose an answer." : "Your vote is counted. You can change it.";
  return [create("h3", {}, ...asked.text.map(render)), create("ol", {}, ...options), createHint(hint)];
}

// An earlier question, which the result of this step answers.
function prediction(answered) {
  return [create("div", { className: "question" }, ...question(answered)), create("p", {}, ...answered.explanation.map(render))];
}

function estimate({ step, estimate: asked }) {
  const own = ownAnswer(step, asked);
  const head = create("h3", {}, ...asked.text.map(render));
  if (!asked.open) return [head, createHint(own === null ? "" : `You said ${own}.`)];
  const field = create("input", { type: "text", inputMode: "decimal", maxLength: 20, autocomplete: "off" });
  field.setAttribute("aria-label", head.textContent);
  const form = create("form", {}, field, create("span", { textContent: asked.unit }), create("button", { textContent: "Send" }));
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    sendAnswer(step, asked, field.value);
  });
  return [head, form, createHint(own === null ? "Type a number. No answer is wrong." : `You said ${own}. You can change it.`)];
}

function createHint(text) {
  return create("p", { className: "hint", role: "status", textContent: text });
}

async function sendAnswer(step, asked, given) {
  const body = JSON.stringify({ step, answer: given });
  let problem = "Your answer was not sent. Try again.";
  try {
    const response = await fetch("answer", { method: "POST", headers: { "Content-Type": "application/json" }, body });
    if (response.ok) {
      answers.set(step, { answer: (await response.json()).answer, at: asked.asked_at });
      showEntry(entries.get(step).data);
      return true;
    }
    if (response.status === 400) problem = `Type a ${asked.unit === "rows" ? "whole number, such as 5 or 1200" : "number, such as 5 or 2.5"}.`;
    if (response.status === 409) problem = "This question is closed.";
    if (response.status === 429) problem = "Too fast. Try again.";
  } catch { /* no network */ }
  byId(`step-${step}`).querySelector(".hint").textContent = problem;
  return false;
}

// The audience's estimates, with the measured value between them.
function measurement({ step, question: text, result, values }) {
  const own = answers.get(step)?.answer;
  const items = values.map(({ text: value, count }) => {
    const item = create("li", { textContent: count > 1 ? `${value} ×${count}` : value });
    if (!count) item.className = "value";
    else if (value === own) item.append(create("em", { textContent: " you" }));
    return item;
  });
  return create("div", {}, create("h3", {}, ...text.map(render)), create("p", {}, ...result.map(render)),
    ...(items.length ? [create("ol", { className: "values" }, ...items)] : []));
}

async function copy(text, button) {
  let done = true;
  try {
    await navigator.clipboard.writeText(text);
  } catch {
    // Without https there is no clipboard API.
    const area = create("textarea", { value: text, className: "copied" });
    document.body.append(area);
    area.select();
    done = document.execCommand("copy");
    area.remove();
    button.focus();
  }
  button.textContent = done ? "Copied" : "Not copied";
  setTimeout(() => { button.textContent = "Copy"; }, 1500);
}

// Scrolling: the current step stays in view until the reader scrolls up.

// How far the page must scroll to show the current step; negative for up.
function distance() {
  const entry = entries.get(current);
  if (!entry) return 0;
  const { explanation } = entry.parts;
  const { top, bottom } = entry.element.getBoundingClientRect();
  const end = explanation.hidden ? bottom : explanation.getBoundingClientRect().top;
  const above = document.querySelector("header").getBoundingClientRect();
  const isBeside = above.right <= byId("steps").getBoundingClientRect().left;
  const header = (isBeside ? 0 : above.height) + 8;
  // If an entry with output does not fit, the end of its results is shown, where output arrives.
  const atEnd = entry.data.output && end - top > innerHeight - header;
  const wanted = atEnd ? end - innerHeight + 16 : top - header;
  const { scrollHeight, clientHeight } = document.documentElement;
  return Math.min(wanted, scrollHeight - clientHeight - scrollY);
}

function follow() {
  if (!following || !entries.has(current)) return;
  const by = distance();
  // A reader who scrolled down within a long step is only moved for the next step.
  if (by > 0 || reached !== current) scrollBy({ top: by, behavior: "instant" });
  reached = current;
}

addEventListener("scroll", () => {
  following = distance() <= 8;
  byId("newest").hidden = following;
}, { passive: true });
byId("newest").addEventListener("click", () => {
  following = byId("newest").hidden = true; // without a scroll event if the step is in view already
  reached = "";
  follow();
});
addEventListener("resize", follow);
connect();
setTimeout(watchConnection, CHECK_INTERVAL);
