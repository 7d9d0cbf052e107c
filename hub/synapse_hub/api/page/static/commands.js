// Build the shell commands that the page offers for copying.

import { make } from "./dom.js";
import { isUncertain } from "./selection.js";
import { shell } from "./words.js";

/**
 * Return `[label, command]` pairs for the selection: a worktree (`place`), an agent in it, a `part` of that agent's changes, and perhaps a file.
 * A part is named "uncommitted", "new" or "branch", or by the number of a turn, which is the agent's work on one prompt.
 */
export function commandsFor(place, agent, part, file) {
	const plain = (word) => typeof word === "string" && !/\p{C}/u.test(word), name = shell(agent.name);
	const root = place.place.startsWith("~/") && place.root.endsWith?.(place.place.slice(1)) ? `~/${shell(place.place.slice(2))}` : plain(place.root) && shell(place.root);
	const program = plain(place.root) ? `synapse-git -C ${root}` : "synapse-git";
	const literal = (path) => shell(path.replace(/[*?[]/g, "[$&]")); // a wildcard would match other files too
	const paths = file ? ` -- ${file.paths.filter(plain).map(literal).join(" ")}` : "";
	const branch = place.branch ? `${place.branch.startsWith("-") ? "-- " : ""}${shell(place.branch)}` : root;
	const commands = [];
	const kind = part && !part.isOther && (!file || file.paths.every(plain)) ? part.name : ""; // a name with control characters cannot be pasted
	if (kind === "uncommitted") commands.push(["Diff", `diff ${name}`], ["Commit", `commit --of ${name}`], ["Undo", `undo ${name}`]);
	else if (kind === "new") commands.push(["Diff", `diff ${name} --new`]);
	else if (kind === "branch") commands.push(["Diff", "diff --branch"]);
	else if (kind) {
		const turn = `${name} --turn ${part.name}`;
		commands.push(["Diff", `diff ${turn}`]);
		if (part.files && !part.undone && !part.committed) commands.push(["Commit", `commit --of ${turn}`]);
		commands.push(["Undo", `undo ${turn}`], ["Undo from here", `undo ${name} --since ${part.name}`]);
	}
	return [
		...commands.map(([what, words]) => [what, `${program} ${words}${paths}`]),
		agent.unseen && ["Mark as seen", `${program} seen ${name}`],
		place.ahead && branch && ["Land", `${program} land ${branch}`],
		place.remote === "not pushed" && branch && ["Pull request", `${program} land --pr ${branch}`],
		place.remote === "merged" && ["Tidy all merged", `${program} tidy`],
		agent.name && agent.name !== "you" && !isUncertain(agent) && agent.state !== "ended" && ["Ask", `synapse-git send --to ${name} "…"`],
	].filter(Boolean);
}

/** Return the nodes for a text that may end with a command, which gets a Copy button. One click on the command selects all of it. */
export function withCommand(text) {
	// A command other than ours must follow a colon, as in "Bring it back: cd ~/shop && git stash pop".
	const start = text.search(/(?<=^|\s)synapse-git |(?<=: +)(cd|git|kill) /);
	if (start < 0) return [text];
	const code = make("code", { class: "command" }, text.slice(start));
	return [text.slice(0, start), code, " ", copyButton(code)];
}

export function drawCommand([what, command]) {
	const code = make("code", { title: command }, command);
	return make("div", {}, make("span", {}, what), code, copyButton(code));
}

/** Create a button that copies the command in the element `code`. */
function copyButton(code) {
	const command = code.textContent;
	const copy = make("button", { class: "button", "aria-label": `Copy: ${command}` }, "Copy");
	copy.addEventListener("click", async () => {
		getSelection().selectAllChildren(code); // if the browser refuses, it can still be copied by hand
		await navigator.clipboard.writeText(command);
		copy.textContent = "Copied";
		setTimeout(() => copy.textContent = "Copy", 1500);
	});
	return copy;
}
