// The actions Undo, Redo and Seen. Send the action to the server (the hub), let the user confirm it if the hub asks, and show the result.

import { drawCommand } from "./commands.js";
import { ask } from "./dialog.js";
import { button, find, make } from "./dom.js";
import { loadedDiff, loadedTurns, post } from "./hub.js";
import { redraw } from "./selection.js";
import { now } from "./times.js";

let resultAt = 0;

export const undo = (target) => act("undo", target);
export const redo = (id) => act("redo", { id });
export const markSeen = (items) => act("seen", { marks: Object.assign({}, ...items.map((item) => item.marks)) });

/** Make a button that ignores the second click of a double click. By then, another button may be under the pointer. */
export function actionButton(label, attributes, action) {
	return button({ class: "button", "data-action": true, ...attributes }, (event) => event.detail > 1 || action(), label);
}

export function closeResult() {
	find("result").replaceChildren();
}

/**
 * Close the result and its Redo button if `turn`, an agent's work on one prompt, began after the result was shown.
 * The times are compared because the page may hear late of a turn that began earlier.
 */
export function closeResultBefore(turn) {
	if (turn.at >= Math.floor(resultAt)) closeResult();
}

/** Run an action. Other actions are ignored until its result is on the screen. */
async function act(action, body) {
	const state = document.body.classList;
	if (state.contains("busy") || state.contains("offline")) return;
	state.add("busy");
	try {
		let reply = await post(action, body);
		const yes = reply.result === "question" && await ask(reply);
		if (yes) reply = await post(action, { ...body, yes });
		if (reply.result === "refused") await ask(reply);
		await loadedDiff.reload({ colours: "no" }); // syntax colours are slow to compute, so a later request fetches them
		if (reply.result === "done" || reply.result === "stale") showResult(reply);
	} finally {
		state.remove("busy");
		loadedDiff.outdate();
		loadedTurns.outdate();
		redraw();
	}
}

function showResult(reply) {
	resultAt = now();
	const lines = reply.details.map((detail) => make("p", {}, detail));
	const commands = reply.commands.length > 0 && make("div", { class: "commands" }, reply.commands.map(drawCommand));
	find("result").replaceChildren(make("div", { class: reply.result },
		make("div", {}, make("b", {}, reply.text), lines, commands),
		reply.redo && actionButton("Redo", { "data-action": "redo" }, () => redo(reply.redo)),
		button({ class: "close", "aria-label": "Close" }, closeResult, "×")));
}
