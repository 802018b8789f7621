// Keeps the region #live up to date: by server-sent events if the page names a stream, otherwise by polling. Pauses
// while the tab is hidden. Without the script the page has the same content, and reloads by <meta>. The section "Live
// pages" in ../lib.rs explains the attributes of #live and the headers.
"use strict";
(() => {
  const live = document.getElementById("live");
  const said = document.getElementById("said");
  if (!live || !live.dataset.changes) return;
  const pause = (ms) => new Promise((done) => setTimeout(done, ms));
  const visible = () => !document.hidden ||
    new Promise((done) => document.addEventListener("visibilitychange", done, { once: true }));
  const announce = (words) => { if (words && said.textContent !== words) said.textContent = words; };
  // The page may be out of date, so everybody sees the notice until the server responds.
  const reportFailure = (times) => {
    if (times !== 3) return;
    announce("The server is not responding. Retrying.");
    said.classList.remove("skip");
  };
  const hideFailure = () => said.classList.add("skip");
  const reportAbsence = () => {
    announce("This no longer exists. The page shows its last state.");
    said.classList.remove("skip");
  };

  // Makes `old` equal to `fresh` and changes only what differs, so that focus, selection and scroll position survive
  // and bars are animated. Elements with an id or a data-key are matched by it, others by position.
  const keyOf = (node) => node.nodeType === Node.ELEMENT_NODE ? node.id || node.dataset.key : undefined;
  const updateAttributes = (old, fresh) => {
    for (const { name, value } of fresh.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
    // The reader has opened a <details>, so it stays open.
    for (const { name } of [...old.attributes]) if (name !== "open" && !fresh.hasAttribute(name)) old.removeAttribute(name);
  };
  const updateChildren = (old, fresh) => {
    const known = new Map([...old.children].filter(keyOf).map((node) => [keyOf(node), node]));
    let at = old.firstChild;
    for (const next of [...fresh.childNodes]) {
      const name = keyOf(next);
      const same = name ? known.get(name) : at && !keyOf(at) ? at : null;
      if (same?.nodeName !== next.nodeName) { old.insertBefore(next, at); continue; }
      known.delete(name);
      if (same === at) at = at.nextSibling; else old.insertBefore(same, at);
      if (same.nodeType !== Node.ELEMENT_NODE) { if (same.nodeValue !== next.nodeValue) same.nodeValue = next.nodeValue; continue; }
      updateAttributes(same, next);
      updateChildren(same, next);
    }
    while (at) { const gone = at; at = at.nextSibling; gone.remove(); }
  };

  // Keeps the end of a log visible, unless its reader has scrolled up.
  const followLog = (change) => {
    const log = () => document.getElementById("log");
    const old = log();
    const follows = !old || old.scrollHeight - old.scrollTop - old.clientHeight < 8;
    change(old);
    if (follows && log()) log().scrollTop = log().scrollHeight;
  };

  // Restores the focus of an element that was moved, and finds it by id or link.
  const replace = (html) => {
    const focus = live.contains(document.activeElement) ? document.activeElement : null;
    const key = focus && (focus.id ? "#" + CSS.escape(focus.id)
      : focus.getAttribute("href") ? `[href="${CSS.escape(focus.getAttribute("href"))}"]` : null);
    const fresh = document.createElement("template");
    fresh.innerHTML = html;
    followLog(() => updateChildren(live, fresh.content));
    if (key && focus !== document.activeElement) live.querySelector(key)?.focus({ preventScroll: true });
  };

  // Ends when the tab is hidden or the server refuses. The browser itself restores a lost connection.
  const stream = () => new Promise((done) => {
    const source = new EventSource(live.dataset.events + live.dataset.version);
    let failures = 0;
    source.addEventListener("open", () => {
      failures = 0;
      hideFailure();
    });
    const end = () => {
      source.close();
      document.removeEventListener("visibilitychange", end);
      done();
    };
    source.addEventListener("change", (event) => {
      const change = JSON.parse(event.data);
      replace(change.html);
      live.dataset.version = event.lastEventId;
      announce(change.said);
      failures = 0;
    });
    source.addEventListener("lines", (event) => followLog((log) => log?.append(JSON.parse(event.data))));
    source.addEventListener("error", () => {
      if (source.readyState === EventSource.CLOSED) return end();
      reportFailure(failures += 1);
    });
    document.addEventListener("visibilitychange", end);
  });

  // Requests the live part once. Returns true if the script has nothing more to request.
  const poll = async () => {
    const answer = await fetch(live.dataset.changes + (live.dataset.version ?? ""), { headers: { accept: "text/html" } });
    // The token has expired, or the page now has another content. The reload starts this script again.
    if (answer.redirected) {
      location.reload();
      return true;
    }
    // It may come back under the same name.
    if (answer.status === 404) {
      reportAbsence();
      return pause(10000);
    }
    if (!answer.ok) throw new Error(String(answer.status));
    hideFailure();
    replace(await answer.text());
    const version = answer.headers.get("x-marea-version");
    if (version) live.dataset.version = version;
    announce(decodeURIComponent(answer.headers.get("x-marea-said") ?? ""));
    if (answer.headers.has("x-marea-last")) return true;
    await pause(Number(answer.headers.get("x-marea-pause") ?? 2000));
  };

  document.getElementById("log")?.scrollTo(0, Number.MAX_SAFE_INTEGER);

  (async () => {
    for (let failures = 0; ;) {
      await visible();
      if (live.dataset.events && window.EventSource) await stream();
      await visible();
      try {
        if (await poll()) return;
        failures = 0;
      } catch {
        reportFailure(failures += 1);
        await pause(Math.min(30000, 1000 * 2 ** failures));
      }
    }
  })();
})();
