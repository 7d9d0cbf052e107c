// Draw the list of things that need the user's attention, such as an agent's question or changes to review.

import { actionButton, markSeen } from "./actions.js";
import { withCommand } from "./commands.js";
import { button, fill, find, make } from "./dom.js";
import { canAct } from "./link.js";
import { keyOf, option, rowsOf } from "./selection.js";
import { ago } from "./times.js";
import { visible } from "./words.js";

const KINDS = { question: "asks you", error: "failed", waiting: "blocked", loss: "lost work", claim: "work at risk", stashed: "in the stash", stalled_landing: "stalled", failed_landing: "not landed", conflict: "conflict", finished: "to review", message: "message" };

// An item's `marks` are what the Seen button sends to the server to dismiss the item.
const hasMarks = (item) => Object.keys(item.marks).length > 0;
const canDismiss = (item) => hasMarks(item) && canAct(item.repository);

/** Draw one item. If it concerns a row in the list of worktrees (`choice`), a click on it selects that row's changes. */
function drawItem(item) {
	const isFinished = item.kind === "finished";
	const text = item.choice ? option({}, item.choice, false, item.text) : item.text;
	const detail = item.detail && make("div", { class: "detail" }, isFinished ? `“${item.detail}”` : item.detail);
	const advice = item.advice && !(isFinished && item.choice) && make("span", { class: "advice" }, withCommand(item.advice));
	return make("li", { class: `item ${item.kind}`, tabindex: -1 }, make("span", { class: "kind" }, KINDS[item.kind]), make("div", {}, text, detail, advice),
		make("span", { class: "since" }, item.where && `${visible(item.where)} · `, ago(item.at)),
		item.canDismiss && actionButton("Seen", { "data-action": "seen", "aria-label": `Seen: ${item.text}` }, () => markSeen([item])));
}

/** Draw the header's button for the `number` items of one kind. It leads to the first of them. */
function drawUrgentKind({ kind, number }) {
	const label = number > 1 ? `${KINDS[kind]} (${number})` : KINDS[kind];
	const goToItem = () => {
		const item = find("items").querySelector(`.item.${kind}`);
		item.scrollIntoView({ block: "start" });
		item.focus({ preventScroll: true });
	};
	return button({ class: kind, "aria-label": `Needs you: ${label}` }, goToItem, make("span", { class: "kind" }, label));
}

/** Name the urgent items in the header, which stays in sight when the list is scrolled away. A turn to review can wait. */
function drawUrgent(items) {
	const byKind = Map.groupBy(items.filter((item) => item.kind !== "finished"), (item) => item.kind);
	fill(find("urgent"), [...byKind].map(([kind, ofKind]) => [kind, { kind, number: ofKind.length }]), drawUrgentKind);
}

/** In a narrow window the list has a maximum height. If that hides an item, offer a button that lifts the limit. */
function drawAllButton() {
	const list = find("items"), isLifted = list.classList.contains("all");
	find("all-items").hidden = !isLifted && list.scrollHeight <= list.clientHeight;
	find("all-items").textContent = isLifted ? "Show less" : `Show all (${list.children.length})`;
}

export function listenToNeeds() {
	addEventListener("resize", drawAllButton);
	find("all-items").addEventListener("click", () => {
		find("items").classList.toggle("all");
		drawAllButton();
	});
}

export function drawNeeds(view, names) {
	const items = view.needs_you.map((item) => {
		const place = view.worktrees.find((one) => one.worktree && one.worktree === item.worktree), rows = place ? rowsOf(place) : [];
		const row = rows.find((one) => one.name === item.agent) || (item.kind === "loss" ? null : rows[0]);
		const choice = row && { worktree: keyOf(place), name: row.name, part: "", file: "" };
		return [item.id, { ...item, choice, canDismiss: canDismiss(item), advice: item.advice_anywhere, where: names.size > 1 && names.get(item.repository) }];
	});
	fill(find("items"), items, drawItem);
	drawUrgent(view.needs_you);
	find("needs").hidden = !items.length;
	find("dismiss").hidden = !view.needs_you.some((item) => hasMarks(item) && !canDismiss(item));
	drawAllButton();
}
