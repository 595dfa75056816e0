// SPDX-License-Identifier: Apache-2.0

// Draws the frames of package terminal, and sends it keys and sizes.

const [box, scrolled, screen, keys, state] = ["terminal", "scrolled", "screen", "keys", "state"].map((id) => document.getElementById(id));
const socket = new WebSocket(new URL(box.dataset.socket, location.href).href.replace(/^http/, "ws"));
const mostScrolled = 5000;
let drawn = [];
let end = "The connection to muster ui is lost.";

function send(message) {
  if (socket.readyState === WebSocket.OPEN) socket.send(JSON.stringify(message));
}

function type(message) {
  send(message);
  box.scrollTop = box.scrollHeight;
}

function draw(spans) {
  const line = document.createElement("div");
  for (const s of spans) {
    const span = line.appendChild(document.createElement("span"));
    span.textContent = s.text;
    span.className = s.class ?? "";
    span.style.color = s.colour ?? "";
    span.style.backgroundColor = s.background ?? "";
  }
  return line;
}

function resize() {
  const probe = scrolled.appendChild(draw([{ text: "0".repeat(100) }]));
  const width = probe.firstChild.getBoundingClientRect().width / 100;
  const height = probe.getBoundingClientRect().height;
  probe.remove();
  send({ columns: Math.floor(box.clientWidth / width), rows: Math.floor(box.clientHeight / height) });
}

socket.onopen = () => {
  new ResizeObserver(resize).observe(box);
  resize();
  keys.focus();
};

socket.onmessage = (event) => {
  const frame = JSON.parse(event.data);
  if (frame.end) {
    end = frame.end;
    return;
  }
  state.hidden = true;
  const atEnd = box.scrollHeight - box.scrollTop - box.clientHeight < 40;
  scrolled.append(...(frame.scrolled ?? []).map(draw));
  while (scrolled.children.length > mostScrolled) scrolled.firstChild.remove();
  while (screen.children.length > frame.screen.length) screen.lastChild.remove();
  drawn = frame.screen.map((spans, y) => {
    const text = JSON.stringify(spans);
    if (!screen.children[y]) screen.append(draw(spans));
    else if (text !== drawn[y]) screen.children[y].replaceWith(draw(spans)); // the other lines keep their selection
    return text;
  });
  if (atEnd) box.scrollTop = box.scrollHeight;
};

socket.onclose = () => {
  state.textContent = `${end} Reload the page for a new one.`;
  state.className = "note warn";
  state.hidden = false;
  keys.disabled = true;
};

keys.onkeydown = (e) => {
  const character = [...e.key].length === 1;
  const browsers = e.metaKey || (e.shiftKey && (e.key === "Tab" || e.key === "Insert" || (e.ctrlKey && character)));
  // AltGr, and Option on a Mac, type characters.
  const typed = character && !(e.ctrlKey !== e.altKey && (e.ctrlKey || !navigator.platform.startsWith("Mac")));
  if (browsers || typed || e.isComposing || ["Dead", "Process", "Unidentified"].includes(e.key)) return;
  e.preventDefault();
  type({ key: e.key, ctrl: e.ctrlKey, alt: e.altKey, shift: e.shiftKey });
};

keys.oninput = (e) => {
  if (e.isComposing || !keys.value) return;
  type({ text: keys.value });
  keys.value = "";
};
keys.addEventListener("compositionend", keys.oninput);

keys.onpaste = (e) => {
  e.preventDefault();
  type({ paste: e.clipboardData.getData("text") });
};

box.onclick = () => getSelection().isCollapsed && keys.focus({ preventScroll: true });
