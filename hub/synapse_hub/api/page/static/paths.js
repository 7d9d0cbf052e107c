// Draw a list of paths that is cut short, with a button that shows all of them. The hub's live view has only the first few.

import { ask } from "./dialog.js";
import { button } from "./dom.js";
import { read } from "./hub.js";

async function showAll(title, pick) {
	const view = await read("paths");
	if (!view) return ask({ text: "The hub does not answer", details: [], commands: [["Open a new page", "synapse-git web"]] });
	const lists = pick(view), paths = [...new Set(lists.flatMap((list) => list.paths))];
	const details = lists.length ? [] : ["There are none any more."];
	if (lists.some((list) => list.files > list.paths.length)) details.push(`Only the first ${paths.length} are known here.`);
	return ask({ text: title, details, paths: paths.toSorted(new Intl.Collator("en", { numeric: true }).compare) });
}

/**
 * Return the nodes for `shown`, the first of `number` paths. The button opens a dialog with `title`.
 * `pick` takes a view with full lists, and returns the claims or branches whose paths the dialog lists.
 */
export function drawPaths(shown, number, title, pick) {
	if (number <= shown.length) return [shown.join(", ")];
	const more = `${number - shown.length} more`;
	return [`${shown.join(", ")} and `, button({ class: "link", "aria-label": `${more}. ${title}` }, () => showAll(title, pick), more)];
}
