// Offers each choice of a ranked field at one place only.
for (const group of document.querySelectorAll("fieldset.places")) {
  const lists = [...group.querySelectorAll("select")];
  const update = () => {
    const chosen = new Set(lists.map((list) => list.value));
    for (const list of lists) {
      for (const option of list.options) {
        option.disabled = option.value !== "" && !option.selected && chosen.has(option.value);
      }
    }
  };
  group.addEventListener("change", update);
  update();
}
