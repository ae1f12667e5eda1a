// Shows the board and sends the instructor's commands. Text is only ever set as text, never as HTML.
const byId = (id) => document.getElementById(id);
const HEALTH = { healthy: "● healthy", degraded: "! degraded", broken: "✗ broken", unknown: "? unknown", empty: "○ no cluster" };
const PRESENCE = { here: "", away: " · no browser is open", closed: " · the console is closed" };
const GOAL_KINDS = { "✓": "healthy", "✗": "broken", "◐": "late", "!": "late" };
let board = null;
let selected = 0; // the participant's number
let answered = 0; // the timer that removes the last answer
let digits = ""; // the number that is being typed in the list of lessons
const ANSWER_SECONDS = 20;

function element(name, text = "", kind = "") {
  const made = document.createElement(name);
  made.textContent = text;
  if (kind) made.className = kind;
  return made;
}

// Returns an element with a lesson's text, in which backticks enclose code.
function lessonText(name, text, kind = "") {
  const made = element(name, "", kind);
  made.append(...text.split("`").map((piece, index) => (index % 2 ? element("code", piece) : piece)));
  return made;
}

function plural(count, word) {
  return `${count} ${word}${count === 1 ? "" : "s"}`;
}

function show(event) {
  board = event;
  byId("title").textContent = `Class · ${plural(board.rows.length, "participant")}, ${plural(board.free, "free place")}`;
  byId("address").textContent = board.address;
  byId("address-note").textContent = board.address_note;
  byId("problem").textContent = [board.activity, board.problem].filter(Boolean).join("\n");
  if (board.ended) end();
  byId("not-joined").hidden = board.rows.length > 0;
  const focused = document.activeElement?.closest("#rows tr")?.dataset.number;
  byId("rows").replaceChildren(...board.rows.map(showRow));
  if (focused) byId("rows").querySelector(`tr[data-number="${focused}"] button`)?.focus();
  showParticipant();
  showLessons();
  byId("polls").replaceChildren(...board.polls.map(showPoll));
}

function end() {
  events.close();
  byId("problem").textContent = "The class has ended. You can close this page.";
  byId("answer").textContent = "";
  byId("watch").hidden = true;
  for (const button of document.querySelectorAll("[data-action]")) button.disabled = true;
}

function showRow(row) {
  const line = element("tr");
  line.dataset.number = row.number;
  line.setAttribute("aria-selected", row.number === selected);
  const name = element("td");
  const undone = row.failed_steps.length + row.skipped_steps.length;
  const mark = row.waiting !== null ? "? " : row.late || undone ? "! " : "";
  const kind = row.waiting !== null ? "help" : row.late || undone ? "late" : row.presence === "here" ? "" : "away";
  name.append(element("button", mark + row.name, kind));
  const state = row.activity || (row.paused ? "‖ paused" : row.in_drill ? "◇ on purpose" : HEALTH[row.health]);
  line.append(
    name,
    element("td", row.lesson ? `${row.lesson} › ${row.step} (${row.place})` : "has not begun"),
    element("td", row.lesson ? row.minutes : "", row.late ? "number late" : "number"),
    element("td", row.failures || "", "number"),
    element("td", row.hints || "", "number"),
    element("td", undone || "", "number late"),
    element("td", state, row.activity || row.paused ? "late" : row.in_drill ? "quiet" : row.health),
  );
  line.addEventListener("click", () => {
    if (selected !== row.number) byId("diagnosis").hidden = true;
    selected = row.number;
    show(board);
  });
  return line;
}

function current() {
  return board?.rows.find((row) => row.number === selected);
}

function showParticipant() {
  const row = current();
  byId("participant").hidden = !row;
  if (!row) return;
  // A changed lab has other problems.
  if (row.activity) byId("diagnosis").hidden = true;
  byId("name").textContent = row.name;
  const help = row.waiting === null ? "" : ` · asked for help ${row.waiting} min ago`;
  byId("place").textContent = `${row.lab}${PRESENCE[row.presence]}${help}`;
  byId("cluster").textContent = row.cluster || HEALTH[row.health];
  byId("undone").replaceChildren(
    ...row.failed_steps.map((title) => element("li", `Failed: ${title}`)),
    ...row.skipped_steps.map((title) => element("li", `Skipped: ${title}`)),
  );
  replaceIfChanged(byId("goals"), row.goals.map(showGoal));
  replaceIfChanged(byId("commands"), row.commands.map(showCommand));
  byId("watch").href = `watch?number=${row.number}`;
  byId("pause").textContent = row.paused ? "Resume" : "Pause";
  byId("pause").dataset.action = row.paused ? "resume" : "pause";
}

// Replacing equal lines would end the selection of a text that the instructor is copying.
function replaceIfChanged(list, lines) {
  const isSame = lines.length === list.children.length && lines.every((line, at) => line.isEqualNode(list.children[at]));
  if (!isSame) list.replaceChildren(...lines);
}

function showGoal(goal) {
  const line = element("li");
  line.append(element("span", goal.sign, GOAL_KINDS[goal.sign]), element("span", goal.text));
  line.append(...goal.messages.map((message) => element("p", message, "late")));
  return line;
}

function showCommand(command) {
  const line = element("li");
  line.append(element("span", `${command.shell}$ `, "away"), command.text);
  if (command.running) line.append(element("span", " · running", "late"));
  else if (command.exit_status) line.append(element("span", ` · exit status ${command.exit_status}`, "broken"));
  return line;
}

function showLessons() {
  byId("forecast").textContent = board.forecast;
  const most = Math.max(1, ...board.lessons.map((lesson) => lesson.participants));
  byId("lessons").replaceChildren(...board.lessons.map((lesson) => {
    const line = element("li");
    line.append(element("span", `${lesson.number} ${lesson.title}`), element("span", lesson.participants, "number"));
    line.append(meter(lesson.participants, most));
    return line;
  }));
}

function meter(value, most) {
  const bar = element("meter");
  bar.max = most;
  bar.value = value;
  return bar;
}

function showPoll(poll) {
  const card = element("section", "", "card");
  card.append(element("p", `${poll.lesson} · ${plural(poll.answered, "answer")}`, "quiet"), lessonText("h2", poll.question));
  const list = element("ul", "", poll.options.length ? "" : "values");
  const most = Math.max(1, ...poll.options.map((option) => option.votes));
  for (const option of poll.options) {
    const line = element("li");
    line.append(lessonText("span", option.text, option.right ? "right" : ""), element("span", option.votes, "number"));
    line.append(meter(option.votes, most));
    list.append(line);
  }
  for (const value of poll.estimates) {
    const text = value.count ? value.text + (value.count > 1 ? ` ×${value.count}` : "") : `${value.text}, as measured`;
    list.append(element("li", text, value.count ? "" : "right"));
  }
  card.append(list);
  return card;
}

// Commands

const QUESTIONS = {
  notice: (who) => [`Message to ${who}`, "Send"],
  lesson: (who) => [`Move ${who} to the start of which lesson? Select it, or type its number. The labs are saved first.`, "Move"],
  restore: (who) => [`Bring back the lab of ${who} from before the last move?`, "Restore"],
  pause: (who) => [
    `Pause the lab of ${who}? This closes their shells and editors, and unsaved text is lost. Files, data and progress remain.`,
    "Pause",
  ],
  reset: (who) => [`Return the lab of ${who} to the start of its lesson? Its state is saved.`, "Reset"],
  remove: (who) => [`Remove ${who} from the class? This deletes their lab and its snapshots.`, "Remove"],
};

function ask(action, who) {
  const [question, yes] = QUESTIONS[action](who);
  const dialog = byId("ask"), text = byId("text"), lesson = byId("lesson");
  byId("prompt").textContent = question;
  byId("yes").textContent = yes;
  text.hidden = action !== "notice";
  text.value = "";
  lesson.hidden = action !== "lesson";
  lesson.required = action === "lesson";
  lesson.replaceChildren(...board.course.map(([id, title]) => {
    const option = element("option", title);
    option.value = id;
    return option;
  }));
  digits = "";
  dialog.returnValue = "no";
  dialog.showModal();
  return new Promise((resolve) => {
    dialog.addEventListener("close", () => {
      const given = { notice: text.value.trim(), lesson: lesson.value }[action] ?? "";
      const empty = ["notice", "lesson"].includes(action) && !given;
      resolve(dialog.returnValue === "yes" && !empty ? given : null);
    }, { once: true });
  });
}

// A browser's own search takes "11" for the next entry that begins with 1, which is lesson 10.
byId("lesson").addEventListener("keydown", (event) => {
  if (event.key === "Shift") return; // Some keyboard layouts need it for digits.
  if (!/^\d$/.test(event.key) || event.ctrlKey || event.metaKey || event.altKey) {
    digits = "";
    return;
  }
  event.preventDefault();
  const numbers = [...event.currentTarget.options].map((option) => option.text.split(" ")[0]);
  digits += event.key;
  if (!numbers.some((number) => number.startsWith(digits))) digits = event.key;
  if (numbers.includes(digits)) event.currentTarget.selectedIndex = numbers.indexOf(digits);
});

async function run(button) {
  const row = "one" in button.dataset ? current() : null;
  if (!board || ("one" in button.dataset && !row)) return;
  const action = button.dataset.action;
  const text = action in QUESTIONS ? await ask(action, row ? row.name : "all participants") : "";
  if (text === null) return;
  const diagnosis = byId("diagnosis");
  if (action === "diagnose") {
    diagnosis.textContent = "Checking…";
    diagnosis.hidden = false;
  }
  const answer = await send({ action, participants: row ? [row.number] : [], text });
  if (action === "address") showPersonalAddress(answer);
  else if (action !== "diagnose") showAnswer(answer);
  else if (selected === row.number) diagnosis.textContent = `At ${new Date().toLocaleTimeString()}:\n\n${answer}`;
}

function showPersonalAddress(text) {
  byId("personal-address").textContent = text;
  byId("personal").showModal();
}

function showAnswer(text) {
  byId("answer").textContent = text;
  clearTimeout(answered);
  answered = setTimeout(() => { byId("answer").textContent = ""; }, 1000 * ANSWER_SECONDS);
}

async function send(order) {
  try {
    const response = await fetch("order", {
      method: "POST",
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify(order),
    });
    return response.ok ? (await response.json()).answer : `The server refused this: ${response.statusText}`;
  } catch {
    return "The server does not answer. Try again.";
  }
}

// The console opens beside the board, which shows the diagnosis meanwhile.
byId("watch").addEventListener("click", (event) => {
  const width = Math.round(screen.availWidth * 0.6);
  const place = `popup,width=${width},height=${screen.availHeight},left=${screen.availWidth - width},top=0`;
  if (open(event.currentTarget.href, `watch-${selected}`, place)) event.preventDefault();
  run(byId("diagnose"));
});

for (const button of document.querySelectorAll("[data-action]")) button.addEventListener("click", () => run(button));
const events = new EventSource("events");
events.addEventListener("message", ({ data }) => show(JSON.parse(data)));
events.addEventListener("error", () => {
  byId("problem").textContent = "No connection to the class. Trying again…";
  if (events.readyState === EventSource.CLOSED) setTimeout(() => location.reload(), 3000);
});
