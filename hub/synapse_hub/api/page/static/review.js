// The review pane: load the selected agent's turns and the selected diff, and draw them.
// A "turn" is the agent's work on one prompt. A "part" is a turn or another set of changes, such as the uncommitted ones. A "place" is a worktree.

import { actionButton, markSeen, redo, undo } from "./actions.js";
import { claimsIn } from "./claims.js";
import { commandsFor, drawCommand } from "./commands.js";
import { drawFiles, foldAll } from "./diff.js";
import { fill, fillSelect, find, make } from "./dom.js";
import { loadedDiff, loadedTurns } from "./hub.js";
import { canAct, isReadOnly } from "./link.js";
import { drawPaths } from "./paths.js";
import { choose, chosen, isUncertain, keyOf, redraw, rowsOf } from "./selection.js";
import { ago, moment } from "./times.js";
import { defaultPart, drawFacts, drawParts, partsOf } from "./turns.js";
import { count, visible } from "./words.js";

const TURNS_AT_A_TIME = 50;
const COMMANDS_WITH_BUTTONS = ["Undo", "Mark as seen"];
let turnLimit = TURNS_AT_A_TIME;
let drawnChoice = "";

export function listenToControls() {
	find("fold").addEventListener("click", foldAll);
	find("files").addEventListener("change", (event) => choose({ file: event.target.value }));
	find("agent").addEventListener("change", (event) => {
		const [worktree, name] = JSON.parse(event.target.value);
		choose({ worktree, name, part: "", file: "" });
	});
	find("earlier").addEventListener("click", () => {
		turnLimit += TURNS_AT_A_TIME;
		redraw();
	});
}

/** Return a value that changes whenever the turns or diffs in `place` may have changed. */
function stampOf(view, place) {
	const happened = view.activity.filter((event) => event.repository === place.repository).map((event) => event.at);
	const agents = place.agents.map((agent) => [agent.work, agent.state, agent.unseen]);
	return JSON.stringify([place.head, place.ahead, agents, happened, place.other_sides]);
}

/** Return a value that changes whenever somebody edits a worktree of the repository of `place`. The other side of a conflict is one of those. */
function editsAround(view, place) {
	const siblings = view.worktrees.filter((other) => other.repository === place.repository);
	return JSON.stringify(siblings.flatMap((other) => other.agents.map((agent) => agent.work)));
}

function whose(place, agent) {
	if (place.project) return visible(`Claims of ${agent.name}`);
	return visible(agent.name ? `Changes by ${agent.name} in ${place.name}` : `Changes in ${place.name}`);
}

/** Draw a drop-down list of the agents. It is for narrow windows, in which the list of worktrees is far below. */
function drawAgentChoice(view) {
	const options = view.worktrees.flatMap((place) => rowsOf(place).map((agent) => [JSON.stringify([keyOf(place), agent.name]), whose(place, agent)]));
	fillSelect(find("agent"), options, JSON.stringify([chosen.worktree, chosen.name]));
}

function drawSummary({ part, target, undoId, unseen }) {
	const summary = make("div", { "data-stop": "/", tabindex: -1 },
		make("div", { class: "about" }, make("h2", {}, visible(part.title)), drawFacts(part, part.at && ago(part.at))));
	if (unseen.length) summary.append(actionButton("Seen", { "data-action": "seen", title: "Keep it, and take it off your list" }, () => markSeen(unseen)));
	if (target && undoId) summary.append(actionButton("Redo", { "data-action": "redo" }, () => redo(undoId)));
	if (target && part.undone !== "undone") {
		const label = part.number ? "Undo turn" : "Undo all";
		summary.append(actionButton(part.undone ? "Undo the rest" : label, { class: part.files ? "button primary" : "button", "data-action": "undo" }, () => undo(target)));
	}
	return summary;
}

/** Return the items that the Seen button of `part` dismisses. Skip an item that also covers a turn which is not shown. */
function unseenIn(view, place, part) {
	const isShown = (number) => part.name === "new" || number === part.number;
	const isOwn = (item) => item.turns.length > 0 && item.worktree === place.worktree && item.agent === chosen.name;
	return view.needs_you.filter((item) => canAct(item.repository) && isOwn(item) && item.turns.every(isShown));
}

function drawClaimed({ placeKey, agent }) {
	const pick = (view) => claimsIn(view, placeKey, agent.name);
	const paths = agent.everything ? "everything" : drawPaths(agent.paths, agent.files, `Claimed by ${agent.name}`, pick);
	return make("span", {}, `Claimed since ${moment(agent.since)}: `, paths);
}

/** Return the text above the diff, or null if the agent's claims are all that there is to show. */
function noteOn(place, agent, turns, part, diff) {
	const notes = new Set([turns?.problem, diff?.problem, diff?.note].filter(Boolean));
	if (diff?.cut) notes.add("Only the first part is shown. The diff command shows all of it.");
	if (notes.size) return [...notes].join(" ");
	if (!turns || (part && !diff)) return "Loading …";
	if (!part) return agent.tasks.length ? null : "Nothing to review.";
	if (part.name === "new" && canAct(place.repository)) return "To undo something, select its turn.";
	return diff.files.length ? "" : "No changes.";
}

function whyReadOnly(place, agent) {
	if (agent?.machine) return visible(`read-only: this is on the machine ${agent.machine}`);
	if (isReadOnly()) return "read-only";
	// A row of claims that count in a whole project has no repository, and nothing to undo.
	return place?.repository && !canAct(place.repository) ? "read-only: this link acts in another repository" : "";
}

function drawRights(place, agent) {
	document.body.classList.toggle("acts", canAct(place?.repository));
	find("rights").textContent = whyReadOnly(place, agent);
}

function drawChanges(view, place, agent, part, diff) {
	const files = diff?.files || [];
	const selected = files.find((file) => file.name === chosen.file);
	const acts = canAct(place.repository) && diff?.version && !isUncertain(agent);
	const target = acts ? { worktree: place.worktree, writer: agent.name, part: part.name, version: diff.version } : null;
	const summary = part && { part, target, undoId: diff?.undos?.[0]?.id, unseen: unseenIn(view, place, part) };
	fill(find("summary"), summary ? [["summary", summary]] : [], drawSummary);
	find("tools").hidden = files.length < 2;
	fillSelect(find("files"), [["", `All ${count(files.length, "file")}`], ...files.map((file) => [file.name, file.name])], selected?.name || "");
	drawFiles(selected ? [selected] : files, diff, target, part);
	const commands = commandsFor(place, agent, part, selected).filter(([label]) => !(acts && COMMANDS_WITH_BUTTONS.includes(label)));
	fill(find("commands"), commands.map((command) => [command[0], command]), drawCommand);
}

export function drawReview(view) {
	const place = view.worktrees.find((listed) => keyOf(listed) === chosen.worktree);
	const agent = place && rowsOf(place).find((row) => row.name === chosen.name);
	drawRights(place, agent);
	find("review").hidden = find("turns").hidden = !agent;
	if (!agent) return;
	const query = { worktree: place.worktree, writer: agent.name };
	const stamp = stampOf(view, place);
	const turns = loadedTurns.get(query, `${stamp} ${turnLimit}`, { limit: turnLimit });
	const parts = turns ? partsOf(place, agent, turns.turns || []) : [];
	const part = parts.find((listed) => listed.name === chosen.part) || defaultPart(place, parts);
	// Pin the selection, so that a new turn does not replace the turn that the user is about to undo.
	if (part && canAct(place.repository)) chosen.part = part.name;
	const diff = part && loadedDiff.get({ ...query, part: part.name }, part.isOther ? stamp + editsAround(view, place) : stamp);

	find("whose").textContent = whose(place, agent);
	find("earlier").hidden = !(turns?.turns?.length >= turnLimit);
	const note = noteOn(place, agent, turns, part, diff);
	if (note === null) fill(find("note"), [["claims", { placeKey: keyOf(place), agent }]], drawClaimed);
	else find("note").textContent = note;
	drawAgentChoice(view);
	drawParts(parts, part);
	drawChanges(view, place, agent, part, diff);
	if (drawnChoice !== JSON.stringify(chosen)) find("review").scrollTop = 0;
	drawnChoice = JSON.stringify(chosen);
}
