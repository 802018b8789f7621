// Marks the unsaved scores of a sheet, and keeps them in this browser. After the close, it lists those that were lost.
/** @typedef {{owner?: string, isSent?: boolean, changes: {name: string, label: string, typed: string}[]}} Draft */
const settings = document.currentScript?.dataset ?? {};
const key = settings.draft ?? "";
const inputs = [...document.querySelectorAll("input")].filter((input) => "saved" in input.dataset);
const notice = document.querySelector(".notice.good");
const savedText = notice?.textContent ?? "";
/** @returns {Draft | null} */
function readDraft() {
  try {
    return JSON.parse(localStorage.getItem(key) ?? "null");
  } catch {
    return null;
  }
}
/** 8, 8.0 and 8,0 are the same score. @param {HTMLInputElement} input */
function isChanged(input) {
  const [typed, saved] = [input.value.trim(), input.dataset.saved ?? ""];
  const [one, other] = [typed, saved].map((text) => (text && input.closest(".score") ? Number(text.replace(",", ".")) : NaN));
  return typed !== saved && one !== other;
}
function markChanges() {
  const changed = inputs.filter(isChanged);
  for (const input of inputs) input.parentElement?.classList.toggle("changed", changed.includes(input));
  const count = document.querySelector("button small");
  if (count) count.textContent = changed.length ? (settings.count ?? "").replace("{count}", String(changed.length)) : "";
  if (notice) {
    notice.classList.toggle("good", !changed.length);
    notice.textContent = changed.length ? (settings.notice ?? "") : savedText;
  }
  return changed;
}
/** @param {Draft} draft */
function writeDraft(draft) {
  try {
    if (draft.changes.length) localStorage.setItem(key, JSON.stringify(draft));
    else localStorage.removeItem(key);
  } catch {
    // The marks work without storage.
  }
}
/** @param {Event} [event] */
function storeChanges(event) {
  const changes = markChanges().map((input) => ({ name: input.name, label: input.dataset.label ?? "", typed: input.value }));
  writeDraft({ owner: settings.owner, isSent: event?.type === "submit", changes });
}
const kept = readDraft();
const lost = document.getElementById("lost");
if (lost) {
  if (kept?.isSent && settings.unconfirmed) lost.textContent = settings.unconfirmed;
  else if (kept) writeDraft({ ...kept, isSent: false });
  for (const { label, typed } of kept?.changes ?? []) {
    lost.appendChild(document.createElement("p")).textContent = `${label}: ${typed}`;
    lost.hidden = false;
  }
} else {
  for (const { name, typed } of kept && kept.owner === settings.owner ? kept.changes : []) {
    const input = inputs.find((one) => one.name === name);
    if (input && !isChanged(input)) input.value = typed;
  }
  storeChanges();
  addEventListener("input", storeChanges);
  addEventListener("submit", storeChanges);
  addEventListener("pageshow", markChanges);
  document.querySelector("[aria-invalid]")?.scrollIntoView({ block: "center" });
}
