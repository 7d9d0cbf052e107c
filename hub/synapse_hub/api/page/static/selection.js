// Which agent's changes are shown, and which part of them.

import { button, find } from "./dom.js";
import { typedIn, typedInSession } from "./link.js";

/** It goes by names. An empty part is the default one, and an empty file is all of them. */
export const chosen = { worktree: null, name: null, part: "", file: "" };

/** Have the page drawn again. */
export const redraw = () => dispatchEvent(new Event("redraw"));

export function choose(choice) {
	Object.assign(chosen, choice);
	redraw();
}

/** A button that is one of a list, and selects `choice`. */
export function option(attributes, choice, current, ...children) {
	const select = (event) => {
		choose(choice);
		if (event.detail && "worktree" in choice) find("turns").scrollIntoView({ block: "nearest" });
	};
	return button({ ...attributes, "aria-current": current && "true" }, select, ...children);
}

export const keyOf = (place) => place.worktree || place.project;
export const isUncertain = (agent) => agent.name.includes(" or ");
const NOBODY = { name: "", state: "", work: { files: 0 }, tasks: [], waits: [], wanted: [] };
/** A branch without an agent gets a row too, so that its commits can be selected. */
export const rowsOf = (place) => place.agents.length || !(place.ahead || place.remote) ? place.agents : [{ ...NOBODY, task: place.subject && `last commit: ${place.subject}` }];

/** The worktrees of the repository in which `web` was typed. The view has none while nothing happens there. */
export function ownPlaces(view) {
	const own = view.worktrees.find((place) => place.root === typedIn) || view.recent[0];
	return view.worktrees.filter((place) => place.repository === own?.repository);
}

/**
 * Select a row if none is: the session in which `web` was typed, or else the newest.
 * If the selected agent has left, the selection stays in its worktree. Only the person selects another repository.
 */
export function keepSelection(view) {
	const choices = (places) => places.flatMap((place) => rowsOf(place).map((agent) => ({ worktree: keyOf(place), name: agent.name })));
	const beside = choices(view.worktrees).filter((row) => row.worktree === chosen.worktree);
	if (beside.some((row) => row.name === chosen.name)) return;
	const defaults = choices([...view.recent, ...typedIn ? ownPlaces(view) : view.worktrees]);
	const typed = defaults.find((row) => row.name === typedInSession);
	Object.assign(chosen, { worktree: null, part: "", file: "" }, beside[0] || typed || defaults[0]);
}

/** Give `agent` a row in `place`. The hub's view leaves out an ended agent without uncommitted work, whose turns can still be undone. */
export function addSession(view, place, agent) {
	let listed = view.worktrees.find((other) => keyOf(other) === keyOf(place));
	if (!listed) view.worktrees.push(listed = { ...place, agents: [] });
	if (listed.agents.some((other) => other.name === agent.name)) return;
	const person = listed.agents.findIndex((other) => other.name === "you");
	listed.agents.splice(person < 0 ? listed.agents.length : person, 0, { ...NOBODY, ...agent });
}
