// Draw the lines of a diff, with syntax colours and with the changed words highlighted.

import { make } from "./dom.js";
import { visible } from "./words.js";

const KINDS = { "+": "added", "-": "removed", " ": "same", "@": "gap" };
const MAX_KNOWN_LINES = 50000;
// Syntax colours by file name and line text. If a diff is reloaded without colours, its lines keep their earlier colours.
const knownColours = new Map();

/** Return the nodes for `letters` from `start` to `end`, in their syntax colours. */
function coloured(letters, start, end, colours) {
	const text = (from, to) => visible(letters.slice(from, to).join(""));
	const pieces = [];
	let done = start;
	for (const [first, last, kind] of colours) {
		const from = Math.max(first, done), to = Math.min(last, end);
		if (from >= to) continue;
		pieces.push(text(done, from), make("span", { class: `code-${kind}` }, text(from, to)));
		done = to;
	}
	return [...pieces, text(done, end)];
}

/** Return the nodes for a line, with its changed words marked. The server's offsets count code points, not UTF-16 units. */
function marked(text, words = [], colours = []) {
	const letters = [...text.replace(/\r$/, "")], piece = (start, end) => coloured(letters, start, end, colours);
	const pieces = [];
	let done = 0;
	for (const [start, end] of words) {
		pieces.push(...piece(done, start), make("mark", {}, piece(start, end)));
		done = end;
	}
	return [...pieces, ...piece(done, letters.length)];
}

/** Return the lines of `file`, one of the files of `diff`, in the form that `drawLine` takes. */
export function linesOf(file, diff) {
	if (knownColours.size > MAX_KNOWN_LINES) knownColours.clear();
	return file.lines.map(([sign, number, text, row]) => {
		const key = `${file.name}\n${text}`;
		if (row in diff.colours) knownColours.set(key, diff.colours[row]);
		return { sign, number, text, words: diff.words[row], colours: sign === "@" ? [] : knownColours.get(key) };
	});
}

export function drawLine({ sign, number, text, words, colours }) {
	return make("div", { class: `line ${KINDS[sign]}`, "data-line": number || "" },
		make("i", {}, sign === "@" ? "⋯" : sign),
		make("span", { class: "text" }, marked(text, words, colours)));
}
