// The stops of the keyboard in the review: the heading of the turn, that of each file, and each hunk.

import { find } from "./dom.js";

export const stops = () => [...find("review").querySelectorAll("[data-stop]")];
export const focusedStop = () => document.activeElement.closest("[data-stop]");

export function focusStop(stop, options) {
	(stop.querySelector(".fold") || stop).focus(options);
}

/** Run `draw`. If that replaces the stop with the focus, its successor gets it. */
export function keepingFocus(draw) {
	const before = focusedStop();
	const position = stops().indexOf(before);
	draw();
	if (!before || before.isConnected) return;
	const after = stops();
	const successor = after.find((stop) => stop.dataset.stop === before.dataset.stop) || after[position] || after.at(-1);
	if (successor) focusStop(successor, { preventScroll: true });
}
