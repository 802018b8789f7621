// Shows the values of charts on hover, tap and keyboard, and times in the reader's zone. ../page/chart.rs explains the
// attributes. The tip and its marker are outside of #live, so that updates leave them alone.
(() => {
  /** @typedef {{ box: DOMRect, content: (Node | string)[] }} Reading */
  const [tip, marker] = ["chart-tip", "chart-marker"].map((id) => Object.assign(document.createElement("div"), { id, hidden: true }));
  tip.setAttribute("role", "status");
  document.body.append(marker, tip);
  /** The chart whose value is shown, and either the pointer's position or the number of the part or time.
   * @type {{ chart: Element, pointer?: [number, number], index: number } | undefined} */
  let shown;

  /** @param {number} seconds @param {string} precision */
  function formatTime(seconds, precision) {
    const time = new Date(seconds * 1000);
    /** @type {Intl.DateTimeFormatOptions} */
    const clock = { hour: "2-digit", minute: "2-digit", hourCycle: "h23" };
    /** @type {Record<string, Intl.DateTimeFormatOptions>} */
    const formats = {
      second: { ...clock, second: "2-digit" },
      minute: clock,
      day: { month: "short", day: "numeric" },
      full: { ...clock, second: "2-digit", month: "short", day: "numeric" },
      zone: { ...clock, weekday: "short", month: "short", day: "numeric", year: "numeric", timeZoneName: "short" },
    };
    return time.toLocaleString("en", formats[precision]);
  }

  function localizeTimes() {
    for (const label of document.querySelectorAll("[data-time]")) {
      const text = formatTime(Number(label.getAttribute("data-time")), label.getAttribute("data-precision") ?? "");
      if (label.firstChild && label.firstChild.nodeValue !== text) label.firstChild.nodeValue = text;
    }
  }

  /** @param {Element} element @param {string} name */
  const split = (element, name) => (element.getAttribute(name) ?? "").split("|");
  /** @param {string} tag @param {string} className @param {(Node | string)[]} content */
  function create(tag, className, ...content) {
    const element = Object.assign(document.createElement(tag), { className });
    element.append(...content);
    return element;
  }

  /** Reads all lines at one time. @param {Element} plot @param {NonNullable<typeof shown>} at @returns {Reading} */
  function readLines(plot, at) {
    const box = plot.getBoundingClientRect();
    const start = Number(plot.getAttribute("data-start"));
    const offsets = split(plot, "data-times").map(Number);
    const places = offsets.map((offset) => box.left + (box.width * offset) / Math.max(1, Number(plot.getAttribute("data-end")) - start));
    const distances = places.map((place) => Math.abs(place - (at.pointer?.[0] ?? 0)));
    at.index = at.pointer ? distances.lastIndexOf(Math.min(...distances)) : Math.min(at.index, places.length - 1);
    const rows = [...plot.querySelectorAll("[data-values]")].reverse().map((line) => {
      const value = create("b", "", split(line, "data-values")[at.index] || "–");
      return create("div", "", create("span", `swatch ${line.classList[1]}`), `${line.getAttribute("data-name")} `, value);
    });
    const time = create("div", "soft", formatTime(start + offsets[at.index], "full"));
    return { box: new DOMRect(places[at.index], box.top, 0, box.height), content: [time, ...rows] };
  }

  /** Reads one bar, slice or column. @param {NonNullable<typeof shown>} at @returns {Reading | undefined} */
  function readPart(at) {
    const parts = [...at.chart.querySelectorAll("[data-tip]")];
    at.index = Math.min(at.index, parts.length - 1);
    const part = at.pointer ? document.elementFromPoint(...at.pointer)?.closest("[data-tip]") : parts[at.index];
    if (!part) return undefined;
    at.index = parts.indexOf(part);
    return { box: part.getBoundingClientRect(), content: [part.getAttribute("data-tip") ?? ""] };
  }

  function update() {
    const plot = shown?.chart.querySelector("[data-times]");
    const reading = shown?.chart.isConnected ? (plot ? readLines(plot, shown) : readPart(shown)) : undefined;
    tip.hidden = marker.hidden = !reading;
    if (!reading) return;
    const { box, content } = reading;
    const fresh = create("div", "", ...content);
    if (!tip.firstChild?.isEqualNode(fresh)) tip.replaceChildren(fresh);
    Object.assign(marker.style, { left: `${box.left}px`, top: `${box.top}px`, width: `${box.width}px`, height: `${box.height}px` });
    const [x, y] = shown?.pointer ?? [box.left + box.width / 2, box.top];
    const left = x + 14 + tip.offsetWidth < document.documentElement.clientWidth ? x + 14 : x - 14 - tip.offsetWidth;
    Object.assign(tip.style, { left: `${Math.max(4, left)}px`, top: `${Math.max(4, y - tip.offsetHeight - 10)}px` });
  }

  /** @param {Event} event */
  const findChart = (event) => (event.target instanceof Element ? event.target.closest("[data-chart]") : null);
  /** @param {typeof shown} next */
  function show(next) {
    shown = next;
    update();
  }
  /** @param {PointerEvent} event */
  function follow(event) {
    const chart = findChart(event);
    show(chart ? { chart, pointer: [event.clientX, event.clientY], index: 0 } : undefined);
  }
  document.addEventListener("pointermove", follow);
  document.addEventListener("pointerdown", follow);
  document.addEventListener("focusin", (event) => {
    const chart = findChart(event);
    if (!chart) show(undefined);
    else if (chart.matches(":focus-visible")) show({ chart, index: chart.querySelector("[data-times]") ? Infinity : 0 });
  });
  document.addEventListener("keydown", (event) => {
    if (event.key === "Escape") return show(undefined);
    /** @type {Record<string, number>} */
    const steps = { ArrowLeft: -1, ArrowUp: -1, ArrowRight: 1, ArrowDown: 1, Home: -Infinity, End: Infinity };
    const chart = findChart(event);
    if (!chart || !(event.key in steps) || event.altKey || event.metaKey) return;
    event.preventDefault();
    show({ chart, index: Math.max(0, (shown?.chart === chart ? shown.index : 0) + steps[event.key]) });
  });
  addEventListener("scroll", () => show(shown?.pointer ? undefined : shown), { passive: true });

  const live = document.getElementById("live");
  const observer = new MutationObserver(() => {
    localizeTimes();
    observer.takeRecords();
    update();
  });
  localizeTimes();
  if (live) observer.observe(live, { subtree: true, childList: true, characterData: true, attributes: true });
})();
