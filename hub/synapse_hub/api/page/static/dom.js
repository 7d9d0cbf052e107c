// Build and update DOM elements. Text is never interpreted as HTML.

export const find = (id) => document.getElementById(id);

/** Create an element. An attribute that begins with -- sets a CSS custom property. Strings among the children become text nodes. */
export function make(tag, attributes, ...children) {
	const made = document.createElement(tag);
	for (const [name, value] of Object.entries(attributes || {})) {
		if (value === undefined || value === false) continue;
		if (name.startsWith("--")) made.style.setProperty(name, value);
		else made.setAttribute(name, value === true ? "" : value);
	}
	made.append(...children.flat().filter((one) => one !== "" && one !== null && one !== false && one !== undefined));
	return made;
}

export function button(attributes, onClick, ...children) {
	const made = make("button", attributes, ...children);
	made.addEventListener("click", onClick);
	return made;
}

/** Create a badge. `tone` is "good", "mixed" or "". */
export const badge = (text, tone = "") => make("span", { class: `badge ${tone}` }, text);

export const counts = (one) => make("span", { class: "counts" }, one.added || one.removed ? [make("ins", {}, `+${one.added}`), " ", make("del", {}, `−${one.removed}`)] : "");

/** Focus `element`, unless something else has the focus. */
function takeLostFocus(element) {
	if (document.activeElement === document.body) element.focus({ preventScroll: true });
}

/**
 * Make the children of the element `place` match `items`, a list of `[key, item]` pairs. `draw(item, oldElement)` returns an item's element.
 * The element of an unchanged item is kept, with its focus and its selected text.
 */
export function fill(place, items, draw) {
	const focused = document.activeElement, before = new Map([...place.children].map((one) => [one.dataset.key, one]));
	const after = items.map(([key, item]) => {
		const text = JSON.stringify(item), old = before.get(key);
		if (old && old.drawn === text) return old;
		const made = draw(item, old);
		made.dataset.key = key;
		made.drawn = text;
		if (made === old) return made;
		if (old?.contains(document.activeElement)) queueMicrotask(() => takeLostFocus(made));
		if (before.size && !old && made.matches("li:not(.item)")) made.classList.add("new");
		return made;
	});
	for (const one of [...place.childNodes]) if (!after.includes(one)) one.remove();
	after.forEach((one, at) => one === place.children[at] || place.insertBefore(one, place.children[at] || null));
	if (focused !== document.activeElement && place.contains(focused)) focused.focus({ preventScroll: true }); // moving an element blurs it
}

/** Set the `options` of a select, each as `[value, label]`. */
export function fillSelect(select, options, selected) {
	fill(select, options.map((option) => [option[0], option]), ([value, label]) => make("option", { value }, label));
	if (select.value !== selected) select.value = selected;
}
