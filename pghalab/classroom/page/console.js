// Shows a console with the terminal of textual.js, and reconnects it. Text is only ever set as text, never as HTML.
const byId = (id) => document.getElementById(id);
const BrowserSocket = window.WebSocket;
const SILENCE = 12000; // milliseconds without data after which the connection counts as lost
const PING_INTERVAL = 4000; // milliseconds
const MOST_FAILURES = 3; // attempts to connect, while the page itself loads
const MAX_WAIT_SECONDS = 5000; // milliseconds between two attempts to connect
const TAB = Math.random().toString(36).slice(2); // tells the server which tab reconnects
const watches = location.pathname.endsWith("/watch");
const KEYS = {
  Enter: "\r", Esc: "\x1b", Tab: "\t", Ctrl: null, "←": "\x1b[D", "↑": "\x1b[A", "↓": "\x1b[B", "→": "\x1b[C",
  PgUp: "\x1b[5~", PgDn: "\x1b[6~", "Ctrl+W": "\x17", "Ctrl+T": "\x14", "Ctrl+N": "\x0e", "Ctrl+]": "\x1d", F11: "\x1b[23~", F12: "\x1b[24~",
};
let terminal = null; // the socket that textual.js uses
let who = "";
let waits = false; // whether the participant has asked for help
let leaving = false;
let watched = null; // the size of the console that is watched
let closed = ""; // why the console is closed, which may be why the connection is lost, too

// textual.js opens one connection, and does not reconnect. It gets this one instead, which does.
class ConsoleSocket extends EventTarget {
  #socket = null;
  #wait = 0;
  #heard = 0;
  #size = { width: 80, height: 24 };
  #focused = document.hasFocus();
  #timer = 0;
  #stopped = false;
  #failures = 0; // attempts since the last connection
  #returns = false; // after a lost connection, which takes the console from no other tab

  constructor(url) {
    super();
    terminal = this;
    const query = new URL(url, location).searchParams;
    this.#size = { width: query.get("width"), height: query.get("height") };
    this.connect();
    setInterval(() => this.#check(), PING_INTERVAL);
    addEventListener("online", () => this.#check());
    document.addEventListener("visibilitychange", () => {
      // Browsers slow down the timers of hidden tabs, so the server had no ping to answer.
      this.#heard = Math.max(this.#heard, Date.now() - SILENCE + PING_INTERVAL);
      this.#check();
    });
  }

  get connected() {
    return this.#socket?.readyState === BrowserSocket.OPEN;
  }

  get size() {
    return this.#size;
  }

  connect() {
    clearTimeout(this.#timer);
    this.#stopped = false;
    const url = new URL("terminal", location);
    url.protocol = location.protocol === "https:" ? "wss:" : "ws:";
    const number = new URLSearchParams(location.search).get("number") ?? "";
    url.search = new URLSearchParams({ ...this.#size, number, tab: TAB, returns: this.#returns ? "1" : "" });
    const socket = this.#socket = new BrowserSocket(url);
    this.#heard = Date.now();
    socket.binaryType = "arraybuffer";
    socket.addEventListener("open", () => {
      this.#wait = this.#failures = 0;
      this.#returns = true;
      closed = "";
      hideNotice();
      this.dispatchEvent(new Event("open"));
      this.send(JSON.stringify([this.#focused ? "focus" : "blur"]));
    });
    socket.addEventListener("message", ({ data }) => {
      this.#heard = Date.now();
      if (typeof data === "string") receive(...JSON.parse(data));
      else this.dispatchEvent(new MessageEvent("message", { data }));
    });
    socket.addEventListener("close", () => {
      if (socket === this.#socket && !this.#stopped) this.#reconnect();
    });
  }

  async #reconnect() {
    byId("ask").hidden = byId("ask-for-help").hidden = true;
    showNotice(closed || (this.#failures > MOST_FAILURES
      ? "The class answers, but the console does not connect. Does a proxy block WebSockets? Trying again…"
      : "No connection to the class. Trying again… Your commands keep running, unless the server has ended."));
    this.#wait = Math.min(MAX_WAIT_SECONDS, this.#wait * 2 + 250);
    this.#timer = setTimeout(async () => {
      const status = await readStatus();
      if ([403, 410].includes(status)) {
        showNotice("This place in the class no longer exists. Ask the instructor.");
        return;
      }
      this.#failures = status === 200 ? this.#failures + 1 : 0;
      this.connect();
    }, this.#wait);
  }

  // After a pause of the computer or a change of the network, a browser may not notice that the connection is lost.
  #check() {
    if (this.#stopped || !this.#socket) return;
    if (this.connected && (document.hidden || Date.now() - this.#heard < SILENCE)) {
      this.#socket.send(JSON.stringify(["ping", 0]));
    } else if (Date.now() - this.#heard > SILENCE) {
      const lost = this.#socket;
      this.#reconnect();
      this.#socket = null;
      lost.close();
    }
  }

  stop() {
    this.#stopped = true;
    this.#returns = false;
    this.#socket?.close();
  }

  send(text) {
    const [kind, value] = JSON.parse(text);
    if (kind === "resize") this.#size = value;
    if (kind === "focus" || kind === "blur") this.#focused = kind === "focus";
    if (kind === "resize" && watches) return;
    if (this.connected && kind !== "ping") {
      this.#socket.send(kind === "stdin" ? JSON.stringify([kind, withControl(value)]) : text);
    }
  }
}

async function readStatus() {
  return (await fetch("icon.svg").catch(() => ({ status: 0 }))).status;
}

function send(...message) {
  terminal.send(JSON.stringify(message));
}

// Messages of the server

function receive(kind, value) {
  switch (kind) {
    case "name":
      who = value;
      showName(false);
      if (!watches && who) rememberPlace();
      byId("ask").hidden = !watches;
      document.title = `${value} · ${byId("course").textContent}`;
      break;
    case "help":
      waits = value;
      byId("ask-for-help").hidden = watches;
      byId("ask-for-help").textContent = waits ? "I no longer need help" : "Ask for help";
      byId("ask-for-help").title = waits ? "You are on the instructor's list." : "The instructor sees it at once.";
      break;
    case "moved":
      terminal.stop();
      leaving = true;
      showNotice("Your console is open in another tab or on another device.", "Use it here", () => {
        leaving = false;
        terminal.connect();
      });
      break;
    case "closed":
      closed = value;
      showNotice(value);
      break;
    case "handout":
      // The server ends soon, so the page keeps the file.
      byId("handout").href = URL.createObjectURL(new Blob([value], { type: "text/html" }));
      byId("handout").hidden = false;
      break;
    case "ended":
      showNotice("The console has ended.", watches ? "" : "Open it again", () => send("open"));
      break;
    case "opened":
      closed = "";
      hideNotice();
      break;
    case "size":
      useSize(...value);
      break;
    case "copy":
      copy(value);
      break;
    case "deliver_file_start":
      download(`download/${value}`);
      break;
    case "open_url":
      ask(`Open ${value.url}?`, "Open", "No", () => {
        if (/^https?:/.test(value.url)) open(value.url, "_blank", "noopener");
      });
      break;
    case "asked":
      ask("The instructor asks to type in your console, too.", "Allow", "No", () => send("answer", true),
        () => send("answer", false));
      break;
    case "shared":
      byId("stop-sharing").hidden = watches || !value;
      byId("ask").hidden = !watches || value;
      showName(value);
      break;
  }
}

// Lets the join page offer this place, also if the participant came by a personal address.
function rememberPlace() {
  const code = location.pathname.split("/")[1];
  try {
    localStorage.setItem(document.body.dataset.placeKey, JSON.stringify({ code, name: who }));
  } catch { /* The browser stores nothing; the address still works. */ }
}

function showName(mayType) {
  byId("who").textContent = watches ? `${who}: you ${mayType ? "may type" : "are watching"}` : who;
}

function showNotice(text, label = "", action = null) {
  byId("reason").textContent = text;
  byId("again").hidden = !label;
  byId("again").textContent = label;
  byId("again").onclick = action;
  byId("notice").hidden = false;
  if (label) byId("again").focus();
}

function hideNotice() {
  if (byId("notice").hidden) return;
  byId("notice").hidden = true;
  focusTerminal();
}

function ask(text, yes, no, accept, refuse = () => {}) {
  byId("asked").textContent = text;
  for (const [id, label, action] of [["yes", yes, accept], ["no", no, refuse]]) {
    byId(id).textContent = label;
    byId(id).onclick = () => {
      byId("question").hidden = true;
      action();
      focusTerminal();
    };
  }
  byId("question").hidden = false;
}

// The clipboard and files

async function copy(text) {
  try {
    await navigator.clipboard.writeText(text);
  } catch {
    // Without HTTPS there is no clipboard API, and some browsers only copy right after a click.
    if (!copySelected(text)) ask("The text is ready.", "Copy", "Cancel", () => copySelected(text));
  }
}

function copySelected(text) {
  const area = document.createElement("textarea");
  area.value = text;
  area.className = "copied";
  document.body.append(area);
  area.select();
  const done = document.execCommand("copy");
  area.remove();
  focusTerminal();
  return done;
}

function download(address) {
  const link = document.createElement("a");
  link.href = address;
  link.download = "";
  link.click();
}

// Keys

function focusTerminal() {
  byId("terminal").querySelector("textarea")?.focus({ preventScroll: true });
}

let control = null; // the button Ctrl, while it is pressed

// Turns the next letter into a control character after Ctrl was tapped.
function withControl(typed) {
  if (!control || !/^[a-z@[\\\]^_]$/i.test(typed)) return typed;
  control.setAttribute("aria-pressed", "false");
  control = null;
  return String.fromCharCode(typed.toUpperCase().charCodeAt(0) & 31);
}

function addKeys() {
  for (const [name, sequence] of Object.entries(KEYS)) {
    const button = document.createElement("button");
    button.type = "button";
    button.textContent = name;
    // The blue button in the console is one line high, which is too little for a finger.
    if (name === "Enter") button.className = "main";
    // The terminal keeps the focus, and a tablet its keyboard.
    button.addEventListener("pointerdown", (event) => event.preventDefault());
    button.addEventListener("click", () => {
      if (sequence) {
        send("stdin", sequence);
      } else {
        control = control ? null : button;
        button.setAttribute("aria-pressed", String(Boolean(control)));
      }
    });
    byId("keys").append(button);
  }
  showKeys(matchMedia("(pointer: coarse)").matches);
  byId("show-keys").addEventListener("click", () => showKeys(byId("keys").hidden));
}

function showKeys(shown) {
  byId("keys").hidden = !shown;
  byId("show-keys").setAttribute("aria-expanded", String(shown));
  dispatchEvent(new Event("resize"));
  focusTerminal();
}

async function toggleFullScreen() {
  if (document.fullscreenElement) {
    await document.exitFullscreen();
  } else {
    await document.documentElement.requestFullscreen();
    // With this, Chromium passes on Ctrl+W, Ctrl+T, Ctrl+N and Escape.
    await navigator.keyboard?.lock?.();
  }
  focusTerminal();
}

// The terminal

// Gives a watcher's terminal the size of the participant's, scaled to fit the window.
function useSize(width, height) {
  watched = [width, height];
  const element = byId("terminal");
  const screen = element.querySelector(".xterm-screen");
  if (!watches || !screen) return;
  const cell = [screen.clientWidth / terminal.size.width, screen.clientHeight / terminal.size.height];
  const size = [(width + 0.5) * cell[0], (height + 0.5) * cell[1]];
  [element.style.width, element.style.height] = size.map((pixels) => `${pixels}px`);
  const scale = Math.min(byId("screen").clientWidth / size[0], byId("screen").clientHeight / size[1], 1);
  element.style.transform = `scale(${scale})`;
  window.onresize?.();
}

// xterm.js does not pass on swipes, so they turn the mouse wheel.
function scrollByTouch(element) {
  let last = 0;
  element.addEventListener("touchstart", ({ touches }) => { last = touches[0].clientY; }, { passive: true });
  element.addEventListener("touchmove", (event) => {
    const { clientX, clientY, target } = event.touches[0];
    if (Math.abs(last - clientY) < 16) return;
    target.dispatchEvent(new WheelEvent("wheel", {
      deltaY: Math.sign(last - clientY), deltaMode: WheelEvent.DOM_DELTA_LINE, clientX, clientY, bubbles: true,
      cancelable: true,
    }));
    last = clientY;
  }, { passive: true });
}

// The page's policy allows only styles with this word. xterm.js creates its styles without one.
function allowStyles() {
  const create = document.createElement.bind(document);
  document.createElement = (name, options) => {
    const element = create(name, options);
    if (name === "style") element.nonce = byId("script").dataset.nonce;
    return element;
  };
}

async function startTerminal() {
  allowStyles();
  window.WebSocket = ConsoleSocket;
  // xterm.js measures its font once.
  await Promise.all(["16px", "bold 16px", "italic 16px"].map((font) => document.fonts.load(`${font} "Roboto Mono"`)));
  if (document.readyState !== "complete") await new Promise((loaded) => { addEventListener("load", loaded); });
  const script = document.createElement("script");
  script.src = "textual.js";
  script.addEventListener("load", () => window.onload(new Event("load")));
  document.head.append(script);
}

byId("help").addEventListener("click", () => byId("about").showModal());
byId("about").addEventListener("close", focusTerminal);
byId("locks").hidden = !navigator.keyboard?.lock;
byId("no-locks").hidden = Boolean(navigator.keyboard?.lock);
byId("full").hidden = !document.fullscreenEnabled;
byId("full").addEventListener("click", toggleFullScreen);
byId("ask").addEventListener("click", () => send("ask"));
byId("ask-for-help").addEventListener("click", () => send("help", !waits));
byId("stop-sharing").addEventListener("click", () => send("answer", false));
byId("runbook").hidden = watches;
byId("handout").addEventListener("click", () => { leaving = true; });
// Otherwise the next key would press the same button again.
document.querySelector("header").addEventListener("click", focusTerminal);
addEventListener("beforeunload", (event) => {
  // Ctrl+W deletes a word in a shell, and closes the tab in a browser.
  // After the end of a class, a reload would lose the handout.
  if (!watches && !leaving && (terminal?.connected || !byId("handout").hidden)) event.preventDefault();
});
// The keyboard of an iPad covers the page without changing its height.
visualViewport?.addEventListener("resize", () => {
  document.body.style.height = `${visualViewport.height * visualViewport.scale}px`;
  scrollTo(0, 0);
  dispatchEvent(new Event("resize"));
});
addEventListener("resize", () => { if (watched) useSize(...watched); });
addKeys();
scrollByTouch(byId("terminal"));
startTerminal();
