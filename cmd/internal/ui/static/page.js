// SPDX-License-Identifier: Apache-2.0

// Requests the page again, and replaces the sections that have changed.

const sections = document.getElementById("sections");
const lost = document.getElementById("lost");
const live = document.getElementById("live");
const received = new Map([...sections.children].map((s) => [s.id, s.outerHTML]));

// replace keeps the focus in a section, and how far it is scrolled.
function replace(old, fresh) {
  const focusable = (s) => [...s.querySelectorAll("a, .scroll")];
  const focus = focusable(old).indexOf(document.activeElement);
  const { scrollLeft = 0, scrollTop = 0 } = old.querySelector(".scroll") ?? {};
  old.replaceWith(fresh);
  fresh.querySelector(".scroll")?.scrollTo(scrollLeft, scrollTop);
  focusable(fresh)[focus]?.focus({ preventScroll: true });
}

async function update() {
  const answer = await fetch(location.href, { headers: live.checked ? {} : { "Muster-Poll": "1" }, signal: AbortSignal.timeout(30000) });
  const page = new DOMParser().parseFromString(await answer.text(), "text/html");
  const fresh = page.getElementById("sections");
  const ids = (parent) => [...parent.children].map((s) => s.id).join();
  if (ids(fresh) !== ids(sections)) {
    received.clear();
    sections.replaceChildren(...[...fresh.children].map((s) => s.cloneNode()));
  }
  [...fresh.children].forEach((s, i) => {
    if (received.get(s.id) !== s.outerHTML) {
      received.set(s.id, s.outerHTML);
      replace(sections.children[i], s);
    }
  });
  sections.toggleAttribute("data-pending", "pending" in fresh.dataset);
  document.querySelector("h1").textContent = page.querySelector("h1").textContent;
  document.title = page.title;
}

for (;;) {
  await new Promise((resolve) => setTimeout(resolve, "pending" in sections.dataset ? 500 : 5000));
  if (document.hidden) {
    await new Promise((resolve) => document.addEventListener("visibilitychange", resolve, { once: true }));
  }
  try {
    await update();
  } catch {
    // It does not try again: another program may get the port, and with it the session.
    lost.textContent = "muster ui does not answer, so this page is out of date. Reload it, or start muster ui again and open the new link.";
    lost.hidden = false;
    sections.classList.add("old");
    break;
  }
}
