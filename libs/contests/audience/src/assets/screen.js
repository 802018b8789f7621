// Reads the standings once per second. Rows keep their elements, so that they glide to their new places.
const address = document.currentScript?.dataset.live ?? "";
/** @param {ParentNode} parent @param {string} selector */
function find(parent, selector) {
  const found = parent.querySelector(selector);
  if (!found) throw new Error(`the page has no ${selector}`);
  return found;
}
/** @param {Element} shown @param {Element} next */
function copyLook(shown, next) {
  shown.setAttribute("style", next.getAttribute("style") ?? "");
  shown.className = next.className;
}
/** Shrinks names whose letters are wider than the style sheet expects. */
function fitNames() {
  for (const name of document.querySelectorAll("bdi")) {
    const box = name.closest(".name");
    name.style.removeProperty("--shrink");
    for (let shrink = 0.9; box && shrink > 0.3 && name.offsetHeight > box.clientHeight + 1; shrink -= 0.1) {
      name.style.setProperty("--shrink", String(shrink));
    }
  }
}
/** @param {HTMLElement} row @param {number} left @param {number} top */
function glide(row, left, top) {
  const [x, y] = [left - row.offsetLeft, top - row.offsetTop];
  if ((x || y) && !matchMedia("(prefers-reduced-motion: reduce)").matches) {
    row.animate({ transform: [`translate(${x}px, ${y}px)`, "none"] }, { duration: 700, easing: "ease" });
  }
}
/** @param {Element} shown @param {Element} next */
function update(shown, next) {
  if (shown.getAttribute("data-frame") !== next.getAttribute("data-frame")) return location.reload();
  const [list, nextList] = [find(shown, "ol"), find(next, "ol")];
  const before = [...list.querySelectorAll("li")].map((row) => ({ row, left: row.offsetLeft, top: row.offsetTop }));
  const byKey = new Map(before.map(({ row }) => [row.dataset.key, row]));
  const rows = [...nextList.querySelectorAll("li")];
  // The elements have the order of the ranking, because screen readers and phones follow it.
  rows.forEach((row, position) => {
    const old = byKey.get(row.dataset.key);
    if (old) {
      copyLook(old, row);
      old.replaceChildren(...row.childNodes);
    }
    if (list.children[position] !== old || !old) list.insertBefore(old ?? row, list.children[position] ?? null);
  });
  for (const row of [...list.children].slice(rows.length)) row.remove();
  copyLook(list, nextList);
  copyLook(shown, next);
  for (const part of ["#headline", "footer"]) find(shown, part).replaceWith(find(next, part));
  fitNames();
  for (const { row, left, top } of before) if (row.isConnected) glide(row, left, top);
}
async function poll() {
  let isOffline = false;
  try {
    const response = await fetch(address, { signal: AbortSignal.timeout(10000) });
    const page = new DOMParser().parseFromString(await response.text(), "text/html");
    update(find(document, "main"), find(page, "main"));
  } catch {
    isOffline = true;
  }
  find(document, "#offline").toggleAttribute("hidden", !isOffline);
  setTimeout(poll, 1000);
}
fitNames();
addEventListener("resize", fitNames);
setTimeout(poll, 1000);
