// Draw the files of a diff with their hunks and their Undo and Redo buttons, and remember which files are folded.

import { actionButton, redo, undo } from "./actions.js";
import { drawLine, linesOf } from "./code.js";
import { badge, button, counts, fill, find, make } from "./dom.js";
import { chosen, redraw } from "./selection.js";

const MAX_OPEN_LINES = 600;
const LOCK_FILE = /(\.lock|\.lockfile|[-.]lock\.(json|yaml|hcl)|(^|\/)(go\.sum|npm-shrinkwrap\.json|pylock\.toml|Package\.resolved))$/;
// Whether the user has folded or unfolded a file, by `foldKey`.
const folds = new Map();
let shownFiles = [];

const foldKey = (file) => JSON.stringify([chosen.worktree, chosen.name, chosen.part, file.root, file.name]);
const isNoise = (file) => file.lines.length > MAX_OPEN_LINES || LOCK_FILE.test(file.name);
const isFolded = (file) => folds.get(foldKey(file)) ?? (shownFiles.length > 1 && isNoise(file));
// A path that is not valid UTF-8 arrives as an object with its Base64 in `b64`.
const hasPath = (file, path) => file.paths.some((own) => (own.b64 ?? own) === (path.b64 ?? path));

function setFolded(files, folded) {
	for (const file of files) folds.set(foldKey(file), folded);
	redraw();
}

export const foldAll = () => setFolded(shownFiles, !shownFiles.every(isFolded));

function drawHunk(file, index, rows) {
	const { state, first } = file.hunks[index];
	const controls = make("span", { class: "controls" });
	if (state === "edited") controls.append(badge("edited since", "mixed"));
	if (state === "gone" && !file.isUndone) controls.append(badge(file.hasUndo ? "undone" : "gone since"));
	if (state !== "gone" && file.target && file.is_divisible) {
		const attributes = { "data-action": "undo", "aria-label": `Undo the change at line ${first} of ${file.name}` };
		controls.append(actionButton("Undo", attributes, () => undo({ ...file.target, hunk: index })));
	}
	rows[0].append(controls);
	const stop = file.is_divisible ? { tabindex: -1, "data-stop": `${file.name} ${index}` } : {};
	const hunk = make("div", { class: `hunk ${state}`, ...stop });
	for (const row of rows) hunk.append(row);
	return hunk;
}

function drawLines(file) {
	const lines = make("div", { class: "lines", hidden: file.isFolded });
	if (file.isFolded) return lines;
	const rows = file.lines.map(drawLine);
	for (const row of rows) lines.append(row);
	for (const [index, { start, end }] of file.hunks.entries()) {
		lines.insertBefore(drawHunk(file, index, rows.slice(start, end)), rows[end] ?? null);
	}
	return lines;
}

function drawFile(file) {
	const fold = button({ class: "fold", "aria-expanded": String(!file.isFolded) }, () => setFolded([file], !file.isFolded),
		make("span", { class: "name" }, file.name), make("span", { class: "none" }, file.notes.join(", ")));
	const heading = make("h3", { "data-stop": file.name }, fold, file.isUndone && badge("undone"), counts(file));
	if (file.target && file.redo) {
		heading.append(actionButton("Redo", { "data-action": "redo", "aria-label": `Redo in ${file.name}` }, () => redo(file.redo)));
	}
	if (file.target && !file.isUndone) {
		heading.append(actionButton("Undo file", { "data-action": "undo", "aria-label": `Undo file ${file.name}` }, () => undo(file.target)));
	}
	return make("section", { class: file.isUndone ? "file undone" : "file" }, heading, drawLines(file));
}

/** Collect everything that `drawFile` needs in one object, so that `fill` can tell whether the file must be redrawn. */
function describe(file, diff, target, part) {
	const undos = diff.undos.filter((pastUndo) => pastUndo.paths.some((path) => hasPath(file, path)));
	// The page can only redo an undo as a whole, so offer Redo on a file only if the undo changed no other file.
	const isOwn = undos[0]?.paths.every((path) => hasPath(file, path));
	const isStillRenamed = file.paths.length > 1 && !undos.some((pastUndo) => hasPath(pastUndo, file.paths[1]));
	// The hunks of an undone turn (one prompt's changes) stay undone, even if a later turn has written at the same place.
	const hunks = part.undone === "undone" && undos.length ? file.hunks.map((hunk) => ({ ...hunk, state: "gone" })) : file.hunks;
	// Only a turn keeps listing a file that is undone. Among the uncommitted changes, a listed file has a change, even without a hunk.
	const isTurn = Boolean(part.number);
	return {
		...file,
		hunks,
		lines: linesOf(file, diff),
		isFolded: isFolded(file),
		hasUndo: undos.length > 0,
		isUndone: isTurn && undos.length > 0 && !isStillRenamed && hunks.every((hunk) => hunk.state === "gone"),
		redo: isOwn && undos[0].id,
		target: target && { ...target, path: file.paths[0], version: file.version },
	};
}

/** Draw the files. `target` identifies the diff in an undo request, and is null if the page offers no actions for it. */
export function drawFiles(files, diff, target, part) {
	shownFiles = files;
	fill(find("diff"), files.map((file) => [foldKey(file), describe(file, diff, target, part)]), drawFile);
	find("fold").textContent = files.every(isFolded) ? "Unfold all" : "Fold all";
}
