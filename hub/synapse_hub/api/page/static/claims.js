// Draw the list of claims: which agent holds which paths. A "place" is a worktree.

import { withCommand } from "./commands.js";
import { fill, find, make } from "./dom.js";
import { hue } from "./hues.js";
import { drawPaths } from "./paths.js";
import { keyOf, ownPlaces, ownProject } from "./selection.js";
import { moment } from "./times.js";

const MAX_PATHS = 3;

/** Return the claims of `holder` in the place with the key `placeKey`. */
export function claimsIn(view, placeKey, holder) {
	const place = view.worktrees.find((listed) => keyOf(listed) === placeKey);
	return place?.agents.find((agent) => agent.name === holder)?.tasks ?? [];
}

function pathsOf(claim) {
	if (!claim.files) return "everything";
	const pick = (view) => claimsIn(view, claim.placeKey, claim.holder).filter((other) => other.task === claim.task);
	return drawPaths(claim.paths.slice(0, MAX_PATHS), claim.files, `Claimed by ${claim.holder}`, pick);
}

/** Return the claim's name, status and end. A number among the parts is the time of its end, which is shown in the browser's time zone. */
const titleOf = (claim) => claim.title_parts.map((part) => typeof part === "number" ? moment(part) : part).join("");

function drawClaim(claim) {
	const about = [claim.title, claim.where].filter(Boolean).join(" · ");
	return make("li", hue(claim.holder),
		make("span", { class: "who", title: claim.holder }, claim.holder),
		make("div", {},
			make("span", { class: "path" }, pathsOf(claim)),
			make("span", { class: "none" }, about),
			claim.note && make("span", { class: "note" }, claim.note)));
}

/** List the claims in `places`, those that somebody asked for first. */
function rowsIn(places, view) {
	const named = [], others = [];
	for (const place of places) {
		const where = view.worktrees.length > 1 ? place.name : "";
		for (const agent of place.agents) {
			for (const task of agent.tasks) {
				const rows = task.title ? named : others;
				rows.push([`${keyOf(place)} ${task.task}`, { ...task, title: titleOf(task), holder: agent.name, placeKey: keyOf(place), where }]);
			}
		}
	}
	return [...named, ...others];
}

/** Draw all claims, starting with those of the repository in which the user ran `synapse-git web`. Warn if a team's claims may be out of date. */
export function drawClaims(view) {
	const own = [...ownProject(view), ...ownPlaces(view)], elsewhere = view.worktrees.filter((place) => !own.includes(place));
	const rows = [...rowsIn(own, view), ...rowsIn(elsewhere, view)];
	const warnings = Object.entries(view.team_warnings);
	find("claims").hidden = !rows.length && !warnings.length;
	find("held").hidden = !rows.length;
	fill(find("team-warnings"), warnings, (warning) => make("p", {}, withCommand(warning)));
	find("claim-count").textContent = rows.length;
	fill(find("held"), rows, drawClaim);
}
