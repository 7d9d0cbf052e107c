// Draw the list from which the user picks the changes to review. Each entry is a "part".
// Summaries such as "Uncommitted changes" come first, then the agent's turns. A "turn" is its work on one prompt, and a "place" is a worktree.

import { badge, counts, fill, find, make } from "./dom.js";
import { canAct } from "./link.js";
import { option } from "./selection.js";
import { count, total, visible } from "./words.js";

export function partsOf(place, agent, turns) {
	const parts = [];
	const unseen = turns.filter((turn) => turn.unseen);
	// If undo is allowed, show no "New to you" entry for a single unseen turn. Only the turn's own entry can be undone.
	if (agent.unseen > (canAct(place.repository) ? 1 : 0)) {
		parts.push({ name: "new", title: "New to you", label: count(agent.unseen, "turn"), added: total(unseen, "added"), removed: total(unseen, "removed") });
	}
	if (agent.work.files) {
		const { files, added, removed } = agent.work;
		parts.push({ name: "uncommitted", title: "Uncommitted changes", files, added, removed });
	}
	if (place.ahead) parts.push({ name: "branch", title: "Whole branch", label: `${count(place.ahead, "commit")} ahead` });
	for (const side of place.other_sides) parts.push({ name: side.part, title: `Changes in ${side.name}`, label: "Other side", isOther: true });
	for (const turn of turns) {
		const label = `Turn ${turn.number}`;
		const isRunning = turn === turns[0] && agent.state === "working";
		parts.push({ ...turn, files: turn.files + turn.unshown_files, name: String(turn.number), title: turn.prompt || label, label: turn.prompt && label, isRunning });
	}
	return parts;
}

/** Return the part to select by default. If the page allows undo, that is the newest turn that changed something. */
export function defaultPart(place, parts) {
	const withChanges = parts.filter((part) => part.files !== 0 && !part.isOther);
	const turn = canAct(place.repository) && withChanges.find((part) => part.number);
	return turn || withChanges[0] || parts[0];
}

function drawState(part) {
	if (part.undone) return badge(part.undone, part.undone === "undone" ? "" : "mixed");
	if (part.isRunning) return badge("running", "mixed");
	return [part.committed && badge("committed"), part.unseen && badge("new", "good")];
}

/** Draw the part's label, size and state. */
export function drawFacts(part, ...more) {
	const size = part.files ? count(part.files, "file") : "no changes";
	const facts = [part.label, ...more, "files" in part && size].filter(Boolean);
	const withDots = facts.flatMap((fact) => [" · ", fact]).slice(1);
	return make("span", { class: "facts" }, make("span", {}, withDots), drawState(part), counts(part));
}

function drawPart(part) {
	// Only the current entry is a tab stop, so Tab skips the list in one step. The arrow keys move within it.
	const attributes = { class: "part", title: part.title, tabindex: part.current ? 0 : -1 };
	const row = option(attributes, { part: part.name, file: "" }, part.current, make("span", { class: "prompt" }, visible(part.title)), drawFacts(part));
	row.classList.toggle("undone", part.undone === "undone");
	row.classList.toggle("empty", part.files === 0);
	return row;
}

export function drawParts(parts, selected) {
	fill(find("parts"), parts.map((part) => [part.name, { ...part, current: part === selected }]), drawPart);
}
