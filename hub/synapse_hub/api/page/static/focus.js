// Manage keyboard focus in the review pane. A "stop" is an element that the arrow keys visit: the pane's heading, a file's heading, or a hunk.

import { find } from "./dom.js";

export const stops = () => [...find("review").querySelectorAll("[data-stop]")];
export const focusedStop = () => document.activeElement.closest("[data-stop]");

export function focusStop(stop, options) {
	(stop.querySelector(".fold") || stop).focus(options);
}

/** Run `draw`. If that removes the focused stop, focus its replacement, or else the stop now at its position. */
export function keepingFocus(draw) {
	const before = focusedStop();
	const position = stops().indexOf(before);
	draw();
	if (!before || before.isConnected) return;
	const after = stops();
	const successor = after.find((stop) => stop.dataset.stop === before.dataset.stop) || after[position] || after.at(-1);
	if (successor) focusStop(successor, { preventScroll: true });
}
