// Draw everything except the review pane: the title, the items that need the user, the worktrees ("places") and the recent events.

import { drawClaims } from "./claims.js";
import { withCommand } from "./commands.js";
import { fill, find, make } from "./dom.js";
import { hue } from "./hues.js";
import { typedIn } from "./link.js";
import { drawNeeds } from "./needs.js";
import { drawMachine, drawPlaces } from "./places.js";
import { ownPlaces, ownProject } from "./selection.js";
import { clock } from "./times.js";
import { count, visible } from "./words.js";

const STATES = ["working", "idle", "blocked", "waiting for you", "with claims"];

/** Map each repository to a name for display: its directory's name, or its whole path if two directories have the same name. */
function repositoryNames(view) {
	const roots = new Map([...view.worktrees, ...view.needs_you, ...view.unfinished].map((one) => [one.repository, one.repository.replace(/\/\.git$/, "")]));
	const last = (root) => root.slice(root.lastIndexOf("/") + 1), all = [...roots.values()].map(last);
	const isUnique = (root) => all.indexOf(last(root)) === all.lastIndexOf(last(root));
	return new Map([...roots].map(([repository, root]) => [repository, (isUnique(root) ? last(root) : root) || "Held for a whole project"]));
}

function drawNews(one) {
	const marks = { refused: "✕", conflict: "◆", override: "▲", landing: "✓", push: "↑", failed_landing: "✕" };
	const text = one.kind === "conflict" ? withCommand(one.text) : [one.text];
	return make("li", { class: one.kind, ...hue(one.agent) }, make("time", {}, clock(one.at)),
		make("span", {}, marks[one.kind] ? make("span", { class: "mark", "aria-hidden": "true" }, marks[one.kind]) : "", make("b", {}, one.agent), " ", ...text));
}

function stateOf(agent) {
	if (agent.asking) return "waiting for you";
	if (agent.waits.length) return "blocked";
	// A holder without hooks has no state, and may be a person. Its claims do not show that it is working.
	return agent.state || (agent.tasks.length && !agent.machine ? "with claims" : "");
}

/** Return the page's title, which counts the agents by state. An agent that is in several worktrees counts once. */
function titleOf(view) {
	const agents = view.worktrees.flatMap((place) => place.agents).filter((agent) => agent.name !== "you" && STATES.includes(stateOf(agent)));
	const states = [...new Map(agents.map((agent) => [agent.name, stateOf(agent)])).values()];
	if (!states.length) return "No active agents";
	const counted = STATES.filter((state) => states.includes(state)).map((state) => `${states.filter((one) => one === state).length} ${state}`);
	return `${count(states.length, "agent")}: ${counted.join(", ")}`;
}

export function drawOverview(view) {
	view.worktrees.flatMap((place) => place.agents.map((one) => one.name)).sort().forEach(hue);
	const title = titleOf(view), names = repositoryNames(view);
	find("title").textContent = title;
	const needs = view.needs_you.length ? `(${view.needs_you.length}) ` : "";
	if (!document.body.classList.contains("offline")) document.title = `${needs}${title} · synapse-git`;
	const problems = new Set(view.worktrees.map((place) => place.problem).filter(Boolean));
	fill(find("problems"), [...problems].map((text) => [text, text]), (text) => make("p", {}, text));
	drawClaims(view);
	drawNeeds(view, names);
	drawPlaces(view, names);
	find("quiet").hidden = !typedIn || !view.worktrees.length || ownPlaces(view).length > 0 || ownProject(view).length > 0;
	find("quiet").textContent = `Nothing to show for ${visible(typedIn || "")}. In your other repositories:`;
	find("team").hidden = !view.machines.length;
	fill(find("machines"), view.machines.map((machine) => [`${machine.namespace} ${machine.name}`, machine]), drawMachine);
	const news = [...view.news, ...view.activity.map((one) => ({ ...one, agent: one.subject, text: one.text + (one.prompt && `: “${one.prompt}”`) }))].sort((one, other) => one.at - other.at);
	fill(find("news"), news.reverse().map((one) => [`${one.at} ${one.agent} ${one.text}`, one]), drawNews);
	if (!news.length) find("news").replaceChildren(make("li", { class: "nothing" }, "Nothing yet."));
}
