// Track which agent's changes are shown, and which part of them, such as one turn (the work on one prompt).
// The "view" is the server's report on all worktrees, and a "place" is one worktree in it.

import { button, find } from "./dom.js";
import { typedIn, typedInSession } from "./link.js";

/** The selection, stored as names. `name` is the agent's. An empty `part` means the default part, and an empty `file` means all files. */
export const chosen = { worktree: null, name: null, part: "", file: "" };

/** Have the page drawn again. */
export const redraw = () => dispatchEvent(new Event("redraw"));

export function choose(choice) {
	Object.assign(chosen, choice);
	redraw();
}

/** Create a button for a list. A click on it selects `choice`. */
export function option(attributes, choice, current, ...children) {
	const select = (event) => {
		choose(choice);
		if (event.detail && "worktree" in choice) find("turns").scrollIntoView({ block: "nearest" });
	};
	return button({ ...attributes, "aria-current": current && "true" }, select, ...children);
}

// A row of claims that count in a whole project has no worktree of its own: its `worktree` is "", or "names" for claims on names.
export const keyOf = (place) => place.project + place.worktree;
/** Return true for a row whose changes may be by any of several authors, such as "claude-1 or you". */
export const isUncertain = (agent) => agent.name.includes(" or ");
const NOBODY = { name: "", state: "", work: { files: 0 }, tasks: [], waits: [], wanted: [] };
/** A branch without an agent gets a row too, so that its commits can be selected. */
export const rowsOf = (place) => place.agents.length || !(place.ahead || place.remote) ? place.agents : [{ ...NOBODY, task: place.subject && `last commit: ${place.subject}` }];

/** Return the worktrees of the repository in which the user ran `synapse-git web`. The view has none while that repository is inactive. */
export function ownPlaces(view) {
	const own = view.worktrees.find((place) => place.root === typedIn) || view.recent[0];
	return view.worktrees.filter((place) => place.repository === own?.repository);
}

/** Return the rows with the claims that count in that repository's whole project, such as the colleagues' claims. */
export const ownProject = (view) => view.worktrees.filter((place) => place.project && place.project === view.project);

/**
 * Make sure that a row is selected. The default is the session in which the user ran `synapse-git web`, or else the newest session.
 * If the selected agent has left, select another row in its worktree. Only the user switches to another repository.
 */
export function keepSelection(view) {
	const choices = (places) => places.flatMap((place) => rowsOf(place).map((agent) => ({ worktree: keyOf(place), name: agent.name })));
	const inSameWorktree = choices(view.worktrees).filter((row) => row.worktree === chosen.worktree);
	if (inSameWorktree.some((row) => row.name === chosen.name)) return;
	const defaults = choices([...view.recent, ...typedIn ? ownPlaces(view) : view.worktrees]);
	const launchingSession = defaults.find((row) => row.name === typedInSession);
	Object.assign(chosen, { worktree: null, part: "", file: "" }, inSameWorktree[0] || launchingSession || defaults[0]);
}

/** Give `agent` a row in `place`. The view leaves out an agent that has ended without uncommitted changes, but its turns can still be undone. */
export function addSession(view, place, agent) {
	let listed = view.worktrees.find((other) => keyOf(other) === keyOf(place));
	if (!listed) view.worktrees.push(listed = { ...place, agents: [] });
	if (listed.agents.some((other) => other.name === agent.name)) return;
	const userIndex = listed.agents.findIndex((other) => other.name === "you");
	listed.agents.splice(userIndex < 0 ? listed.agents.length : userIndex, 0, { ...NOBODY, ...agent });
}
