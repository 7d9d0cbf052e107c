// The dialog that asks the user to confirm an undo, shows why the server has refused an action, or lists paths.

import { drawLine, linesOf } from "./code.js";
import { drawCommand } from "./commands.js";
import { button, counts, find, make } from "./dom.js";
import { count, visible } from "./words.js";

function drawStakes(stakes) {
	const rows = stakes.map(([place, text]) => make("div", {}, make("span", {}, place), make("code", {}, visible(text))));
	return make("div", { class: "stakes" }, rows);
}

function drawPreview(diff, subject, open) {
	const files = diff.files.map((file) => make("div", { class: "file" },
		make("h3", {}, make("code", {}, file.name), make("span", { class: "none" }, file.notes.join(", ")), counts(file)),
		make("div", { class: "lines" }, linesOf(file, diff).map(drawLine))));
	const heading = diff.cut ? `The first part of what ${subject} would change` : `What ${subject} would change in ${count(files.length, "file")}`;
	return make("details", { open }, make("summary", {}, heading), files);
}

/** Show the server's reply. Resolve to the approval token (`yes`) of the answer that the user chooses, or to "" for Enter or Escape. */
export function ask({ text, details, question, paths = [], stakes = [], commands = [], preview, yes, others = [], needs_reading: needsReading }) {
	const label = others.length ? "Yes, undo all of it" : "Yes, undo";
	const answers = question ? [{ label, preview, yes }, ...others] : [];
	const previews = answers.filter((offered) => offered.preview.files.length).map((offered) =>
		drawPreview(offered.preview, others.length ? `“${offered.label}”` : "this", needsReading && offered === answers.at(-1)));
	const dialog = find("dialog");
	// A double click that opened the dialog must not answer it.
	const answer = (value) => (event) => event.detail > 1 || dialog.close(value);
	dialog.replaceChildren(
		question ? make("p", { class: "subject" }, text) : "",
		make("h2", { id: "dialog-title" }, question || text),
		make("div", { class: "content" },
			details.map((detail) => make("p", {}, detail)),
			paths.length > 0 && make("ul", { class: "paths path" }, paths.map((path) => make("li", {}, path))),
			stakes.length > 0 && drawStakes(stakes),
			previews,
			commands.length > 0 && make("div", { class: "commands" }, commands.map(drawCommand))),
		make("div", { class: "answers" },
			button({ class: "button", autofocus: true }, answer(""), question ? "Cancel" : "Close"),
			others.map((other) => button({ class: "button" }, answer(other.yes), other.label)),
			question && button({ class: others.length ? "button" : "button primary" }, answer(yes), label)));
	dialog.returnValue = "";
	dialog.showModal();
	return new Promise((resolve) => dialog.addEventListener("close", () => resolve(dialog.returnValue), { once: true }));
}
