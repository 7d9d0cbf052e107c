// Draw the worktrees ("places") with their agents, and the other machines of a team.

import { counts, fill, find, make } from "./dom.js";
import { hue } from "./hues.js";
import { drawPaths } from "./paths.js";
import { chosen, isUncertain, keyOf, option, ownPlaces, ownProject, rowsOf } from "./selection.js";
import { ago } from "./times.js";
import { count, few, total, visible } from "./words.js";

/** Draw `path`, the first of `number` files, followed by a count of the others. */
function file(path, number) {
	const cut = path.lastIndexOf("/") + 1;
	return make("span", { class: "at path", title: path }, cut > 0 && make("span", { class: "in" }, path.slice(0, cut)), make("span", {}, path.slice(cut)),
		number > 1 && make("span", { class: "others" }, `and ${number - 1} more`));
}

function drawState(agent) {
	if (agent.asking) return make("span", { class: "since asking" }, "asks you");
	if (agent.error) return make("span", { class: "since failed" }, "failed");
	if (agent.waits.length) return make("span", { class: "since asking" }, "blocked");
	if (agent.state) return make("span", { class: `since ${agent.state}` }, agent.state);
	if (isUncertain(agent)) return make("span", { class: "since" }, agent.name.endsWith(" or you") ? "may be yours" : "either");
	const at = agent.since || agent.seen;
	return make("span", { class: "since" }, at ? ago(at) : "");
}

const everything = () => make("span", { class: "at" }, "everything");

/** Draw a claim's note, with the paths that it is about. */
function drawNote(claim) {
	const paths = claim.files ? file(claim.paths[0], claim.files) : everything();
	return make("span", { class: "claim" }, paths, make("span", { class: "note" }, claim.note));
}

/** Sum up the files that the agent has changed, or else those of its claims without a note. Return null if there are none. */
function drawFiles(agent) {
	const unexplained = agent.tasks.filter((claim) => !claim.note);
	if (unexplained.some((claim) => !claim.files)) return everything();
	if (agent.work.files) return file(agent.work.first[0].path, agent.work.files);
	if (!unexplained.length) return null;
	// The agent's own `paths` begin with the last edited file, but they cover all of its claims.
	if (unexplained.length === agent.tasks.length) return file(agent.paths[0], agent.files);
	return file(unexplained[0].paths[0], total(unexplained, "files"));
}

function drawAgent(agent) {
	const work = agent.work;
	const files = drawFiles(agent);
	const more = [
		...agent.tasks.filter((claim) => claim.note).map(drawNote),
		agent.wanted.length && make("b", {}, `${few(agent.wanted)} ${agent.wanted.length === 1 ? "is" : "are"} waiting`),
		...agent.waits.map((one) => make("b", {}, `waiting for ${one.for}: ${few(one.paths) || "everything"}`)),
		agent.messages && make("span", {}, `${count(agent.messages, "message")} unread`),
	].filter(Boolean);
	const isIdle = agent.state ? agent.state === "ended" : !work.files && !agent.tasks.length;
	return option({ class: isIdle ? "row idle" : "row", ...hue(agent.name) }, { worktree: agent.worktree, name: agent.name, part: "", file: "" }, agent.current,
		make("span", { class: "who", title: agent.name }, agent.name || "no agent"), counts(work), drawState(agent),
		agent.task ? make("span", { class: "task", title: agent.task }, agent.task) : files,
		more.length ? make("span", { class: "more" }, more) : "");
}

function drawPlace(place, old) {
	const made = old || make("section", { class: "place card" }, make("div", { class: "title" }), make("div"));
	made.firstChild.replaceChildren(
		make("h3", { title: place.place }, place.name),
		make("span", { class: "path" }, place.branch || (place.place ? `no branch${place.head && ` (${place.head.slice(0, 7)})`}` : "all worktrees")),
		place.slow ? make("span", { class: "none" }, "still being read") : "",
		place.dormant ? make("span", { class: "none" }, "dormant") : "",
		/^https?:\/\//.test(place.pull_request) ? make("a", { class: "request", href: place.pull_request, target: "_blank", rel: "noopener noreferrer" }, "pull request") : "",
		place.progress && make("span", { class: `progress ${place.need}` }, place.progress));
	const worktree = keyOf(place);
	fill(made.lastChild, rowsOf(place).map((one) => [one.name, { ...one, worktree, current: one.name === place.chosen }]), drawAgent);
	return made;
}

function drawRepository(group, old) {
	const made = old || make("section", { class: "repository" }, make("h2"), make("p", { class: "none unfinished" }), make("div"));
	made.classList.toggle("own", group.isOwn);
	made.firstChild.textContent = visible(group.name);
	made.children[1].textContent = group.unfinished || "";
	made.children[1].hidden = !group.unfinished;
	fill(made.lastChild, group.places.map((one) => [keyOf(one), one]), drawPlace);
	return made;
}

/** Draw the worktrees by repository. The repository in which the user ran `synapse-git web` comes first, then that of the most urgent worktree. */
export function drawPlaces(view, names) {
	const own = ownPlaces(view);
	const groupOf = ({ repository }) => [repository, { name: names.get(repository), isOwn: repository === own[0]?.repository, places: [] }];
	const groups = new Map([...own, ...ownProject(view), ...view.worktrees, ...view.unfinished].map(groupOf));
	for (const place of view.worktrees) groups.get(place.repository).places.push({ ...place, chosen: keyOf(place) === chosen.worktree ? chosen.name : null });
	for (const line of view.unfinished) groups.get(line.repository).unfinished = line.text;
	if (groups.size) fill(find("places"), [...groups], drawRepository);
	else find("places").replaceChildren(make("p", { class: "card nothing" }, "Agents appear here once they edit a file in a guarded repository. To guard one: ", make("code", {}, "synapse-git install")));
}

function drawBranch(machine, branch) {
	// Two clones on one machine can have a branch of the same name.
	const pick = (view) => view.machines
		.filter((other) => other.namespace === machine.namespace && other.name === machine.name)
		.flatMap((other) => other.branches)
		.filter((other) => other.branch === branch.branch && other.paths[0] === branch.paths[0]);
	const title = visible(`Changed on ${branch.branch ? `the branch ${branch.branch}` : "no branch"} (${machine.name})`);
	return make("div", { class: "branch" },
		make("div", { class: "title" }, make("b", {}, branch.branch || "no branch"),
			branch.changed_at > 0 && make("span", { class: "none" }, "changed ", ago(branch.changed_at)),
			branch.conflicts.length > 0 &&
				make("span", { class: "progress conflict" }, `conflicts with your ${few(branch.conflicts.map((name) => `'${name}'`))}`)),
		branch.agents.map((agent) => make("div", {}, `${agent.name} `, make("span", { class: "none" }, agent.state), agent.task && ` “${agent.task}”`)),
		make("div", { class: "path" }, drawPaths(branch.paths, branch.files, title, pick)));
}

export function drawMachine(machine) {
	const freshness = machine.stale ? make("span", { class: "progress conflict" }, "last heard ", ago(machine.heard_at), ", may be out of date")
		: make("span", { class: "progress" }, "reported ", ago(machine.heard_at));
	return make("section", { class: "place card" },
		make("div", { class: "title" }, make("h3", {}, visible(machine.name)), make("span", { class: "path" }, visible(machine.namespace)), freshness),
		machine.branches.length ? machine.branches.map((branch) => drawBranch(machine, branch)) : make("div", { class: "branch none" }, "No unmerged work."));
}
