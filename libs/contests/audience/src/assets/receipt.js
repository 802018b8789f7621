// Shows the receipt once the ballot is decided. Until then, the page says that it is stored.
const next = document.currentScript?.dataset.next ?? "";
const draft = document.currentScript?.dataset.draft;
try {
  if (draft) localStorage.removeItem(draft);
} catch {
  // A browser that refuses storage has no draft.
}
/** @param {number} pause */
async function ask(pause) {
  try {
    const response = await fetch(next);
    const page = new DOMParser().parseFromString(await response.text(), "text/html");
    const main = page.querySelector("main");
    if (response.status === 200 && main) {
      // A sheet has a script of its own, which runs only in a page that is loaded.
      if (main.querySelector(".sheet")) return location.replace(next);
      document.querySelector("main")?.replaceWith(main);
      document.title = page.title;
      history.replaceState(null, "", next);
      return;
    }
  } catch {
    // The network of a hall comes and goes.
  }
  setTimeout(ask, pause, Math.min(2 * pause, 10000));
}
setTimeout(ask, 700, 1000);
