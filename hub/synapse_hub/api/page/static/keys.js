// Keyboard shortcuts. Each key does what a click would. A "stop" is a heading or a hunk that can have the focus.

import { closeResult } from "./actions.js";
import { foldAll } from "./diff.js";
import { find } from "./dom.js";
import { focusedStop, focusStop, stops } from "./focus.js";

// From left to right.
const PANES = ["places", "parts", "review"];
// Whether the focus was last in a list such as "Needs you", whose entries are not the changes that `u`, `r` and `v` act on.
// This is remembered, because the focus is lost when its entry goes away.
let isApart = false;

export function onFocus(event) {
	isApart = Boolean(event.target.closest("[data-apart]"));
}

function activePane() {
	const focused = PANES.find((id) => find(id).contains(document.activeElement));
	const beginsInTurns = document.body.classList.contains("acts") && find("parts").children.length > 0;
	return focused || (beginsInTurns ? "parts" : "places");
}

/** Move `step` entries down in a pane, or focus its current entry if `step` is 0. Return true if there is such an entry. */
function move(pane, step) {
	if (pane === "review") {
		const all = stops();
		const next = all[Math.max(all.indexOf(focusedStop()), 0) + step];
		if (next) focusStop(next);
		return Boolean(next);
	}
	const options = [...find(pane).querySelectorAll("button")];
	const next = options[options.findIndex((option) => option.hasAttribute("aria-current")) + step];
	next?.focus();
	if (step) next?.click();
	return Boolean(next);
}

function changePane(step) {
	const pane = PANES[PANES.indexOf(activePane()) + step];
	return Boolean(pane) && move(pane, 0);
}

/** Click the button for `action` in the first of `scopes` that has one. */
function press(action, ...scopes) {
	scopes.map((scope) => scope?.querySelector(`[data-action="${action}"]`)).find(Boolean)?.click();
}

const MOVES = {
	ArrowDown: () => move(activePane(), 1),
	ArrowUp: () => move(activePane(), -1),
	j: () => move(activePane(), 1),
	k: () => move(activePane(), -1),
	ArrowRight: () => changePane(1),
	ArrowLeft: () => changePane(-1),
};
const COMMANDS = {
	// Look only in the focused stop. If that hunk is already undone, `u` must not go on to undo its whole file or more.
	u: () => isApart || press("undo", focusedStop() || find("summary")),
	r: () => isApart || press("redo", focusedStop(), find("summary"), find("result")),
	// In "Needs you", dismiss the item that has the focus. The changes on the screen may be another agent's.
	v: () => press("seen", isApart ? document.activeElement.closest(".item") : find("summary")),
	f: foldAll,
	Escape: closeResult,
};

export function onKey(event) {
	// A held Enter would press the Undo that has the focus, and then answer its dialog.
	if (event.repeat && event.key === "Enter") event.preventDefault();
	if (event.ctrlKey || event.metaKey || event.altKey || find("dialog").open || event.target.matches("select")) return;
	if (MOVES[event.key]?.()) event.preventDefault();
	if (!event.repeat) COMMANDS[event.key]?.();
}
