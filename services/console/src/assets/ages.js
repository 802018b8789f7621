// Lets ages such as "5 min ago" advance, in the format of ../time.rs. Uses the server's clock, because the reader's may be wrong.
(() => {
  const clockError = Date.now() - Date.parse(document.body.dataset.now ?? "") || 0;

  /** @param {number} seconds */
  function formatLength(seconds) {
    if (seconds < 60) return `${seconds}\u00a0s`;
    if (seconds < 3600) return `${Math.floor(seconds / 60)}\u00a0min`;
    if (seconds < 86400) return `${Math.floor(seconds / 3600)}\u00a0h`;
    return seconds < 172800 ? "1\u00a0day" : `${Math.floor(seconds / 86400)}\u00a0days`;
  }

  setInterval(() => {
    for (const time of document.querySelectorAll("time[data-relative]")) {
      const isPast = time.getAttribute("data-relative") === "past";
      const age = (Date.now() - clockError - Date.parse(time.getAttribute("datetime") ?? "")) / 1000;
      const length = formatLength(Math.max(0, Math.floor(isPast ? age : -age)));

      const text = isPast ? `${length} ago` : `in ${length}`;
      if (time.firstChild && time.firstChild.nodeValue !== text) time.firstChild.nodeValue = text;
    }
  }, 1000);
})();
