// Start the page, and draw it again whenever the hub's view or the selection changes.

import { closeResultBefore } from "./actions.js";
import { find } from "./dom.js";
import { keepingFocus } from "./focus.js";
import { follow, read } from "./hub.js";
import { onKey } from "./keys.js";
import { canAct, hideLink, setGrant, typedIn } from "./link.js";
import { drawOverview } from "./overview.js";
import { drawReview, listenToControls } from "./review.js";
import { addSession, chosen, keepSelection, keyOf } from "./selection.js";
import { setClock, updateAges } from "./times.js";

// The hub's last view, and the same with the sessions that it leaves out.
let told = null, view = null;
// The newest sessions of the repository in which `web` was typed, each as a worktree with one agent.
let recent = [];

const selectedPlace = () => view?.worktrees.find((place) => keyOf(place) === chosen.worktree);

function draw() {
	if (!told) return;
	const selected = selectedPlace();
	view = { ...told, recent, worktrees: told.worktrees.map((place) => ({ ...place, agents: [...place.agents] })) };
	for (const place of recent) addSession(view, place, place.agents[0]);
	// An undo of an agent's last changes must not take it off the page.
	if (chosen.name && chosen.part && canAct(selected?.repository)) addSession(view, selected, { name: chosen.name, state: chosen.name === "you" ? "" : "ended" });
	keepSelection(view);
	drawOverview(view);
	keepingFocus(() => drawReview(view));
}

function showConnection(isLive) {
	document.body.classList.toggle("offline", !isLive);
	find("offline").hidden = isLive;
	find("state").className = isLive ? "" : "off";
	find("state").textContent = isLive ? "live" : "not connected";
}

async function loadRights() {
	const rights = await read(`rights?${new URLSearchParams({ in: typedIn || "" })}`);
	if (!rights) return;
	setGrant(rights.repository);
	recent = rights.recent;
	draw();
}

const turnsIn = (shown) => shown.activity.filter((event) => event.kind === "turn");

const lastOwnTurn = (shown) => turnsIn(shown).findLast((turn) => canAct(turn.repository));

/** Changes when `recent` may have: a turn can bring a new session, and one that leaves the view has ended. */
const sessionsStamp = (shown) => JSON.stringify([turnsIn(shown), shown.worktrees.map((place) => place.agents.length)]);

function update(event) {
	if (told && sessionsStamp(told) !== sessionsStamp(event.view)) loadRights();
	const turn = lastOwnTurn(event.view);
	if (told && turn && JSON.stringify(turn) !== JSON.stringify(lastOwnTurn(told))) closeResultBefore(turn);
	told = event.view;
	setClock(event.now);
	showConnection(true);
	draw();
}

hideLink();
listenToControls();
addEventListener("redraw", draw);
addEventListener("keydown", onKey);
setInterval(updateAges, 15000);

await loadRights();
follow(update, () => showConnection(false));
