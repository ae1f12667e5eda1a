// Takes a place in the class, and remembers it for this browser.
const byId = (id) => document.getElementById(id);
const placeKey = document.body.dataset.placeKey; // console.js writes it too
const button = byId("join").querySelector("button");

// Without this script, which can be late or lost, the form does nothing.
byId("loading").hidden = true;
button.disabled = false;
byId("open").hidden = isSecureContext;
offerOwnPlace();

byId("join").addEventListener("submit", async (event) => {
  event.preventDefault();
  const name = byId("name").value.trim();
  if (!name) return;
  button.disabled = true;
  try {
    const answer = await fetch("join", {
      method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify({ name }),
    });
    const { code, problem } = answer.status < 500 && answer.status !== 403 ? await answer.json() : {};
    if (code) {
      remember({ code, name });
      location.assign(`../${code}/`);
      return;
    }
    byId("problem").textContent = problem
      ?? (navigator.cookieEnabled ? "Reload this page, then try again." : "Allow cookies for this page, then reload it.");
  } catch {
    byId("problem").textContent = "No connection to the class. Try again.";
  }
  button.disabled = false;
});

function remember(value) {
  try {
    if (value) localStorage.setItem(placeKey, JSON.stringify(value));
    else localStorage.removeItem(placeKey);
  } catch { /* The browser stores nothing; the address still works. */ }
}

async function offerOwnPlace() {
  let own = null;
  try {
    own = JSON.parse(localStorage.getItem(placeKey));
  } catch { /* As above. */ }
  if (!own?.code) return;
  const { status } = await fetch(`../${own.code}/icon.svg`).catch(() => ({ status: 0 }));
  if (status === 403) {
    remember(null);
    return;
  }
  byId("continue").href = `../${own.code}/`;
  byId("continue").textContent = `Continue as ${own.name}`;
  byId("back").hidden = false;
}
