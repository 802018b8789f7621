// Shows times in the zone of this device, with the date unless it is today.
for (const element of document.querySelectorAll("time")) {
  const time = new Date(element.dateTime);
  const now = new Date();
  const page = document.documentElement.lang;
  const language = navigator.languages.find((own) => own.startsWith(page)) ?? page;
  /** @type {Intl.DateTimeFormatOptions} */
  const date = { weekday: "short", day: "numeric", month: "short", year: time.getFullYear() === now.getFullYear() ? undefined : "numeric" };
  const day = time.toDateString() === now.toDateString() ? {} : date;
  element.textContent = time.toLocaleString(language, { ...day, hour: "numeric", minute: "2-digit", timeZoneName: "short" });
}
