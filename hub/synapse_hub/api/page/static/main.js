// Start the page, and redraw it whenever the selection changes or the server (the hub) sends a new "view" of all worktrees and agents.
// A "place" is a worktree, and a "turn" is an agent's work on one prompt.

import { closeResultBefore } from "./actions.js";
import { find } from "./dom.js";
import { keepingFocus } from "./focus.js";
import { follow, read } from "./hub.js";
import { onFocus, onKey } from "./keys.js";
import { canAct, hideLink, setGrant, typedIn } from "./link.js";
import { listenToNeeds } from "./needs.js";
import { drawOverview } from "./overview.js";
import { drawReview, listenToControls } from "./review.js";
import { addSession, chosen, keepSelection, keyOf } from "./selection.js";
import { setClock, updateAges } from "./times.js";

// `hubView` is the last view that the hub has sent. `view` is a copy, plus the sessions that the hub leaves out.
let hubView = null, view = null;
// The newest sessions of the repository in which the user ran `synapse-git web`, each as a worktree with one agent.
let recent = [];
// The namespace of that repository. In a team, this is the team's name.
let project = "";

const selectedPlace = () => view?.worktrees.find((place) => keyOf(place) === chosen.worktree);

function draw() {
	if (!hubView) return;
	const selected = selectedPlace();
	view = { ...hubView, recent, project, worktrees: hubView.worktrees.map((place) => ({ ...place, agents: [...place.agents] })) };
	for (const place of recent) addSession(view, place, place.agents[0]);
	// Keep the selected agent on the page, even after an undo of its last changes has removed it from the hub's view.
	if (chosen.name && chosen.part && canAct(selected?.repository)) addSession(view, selected, { name: chosen.name, state: chosen.name === "you" ? "" : "ended" });
	keepSelection(view);
	drawOverview(view);
	keepingFocus(() => drawReview(view));
}

function showConnection(isLive) {
	document.body.classList.toggle("offline", !isLive);
	find("offline").hidden = isLive;
	if (!isLive) document.title = "Not connected · synapse-git";
	let state = "live";
	if (!isLive) state = "not connected";
	else if (Object.keys(hubView.team_warnings).length) state = "cut off from the team";
	find("state").className = state === "live" ? "" : "off";
	find("state").textContent = state;
}

async function loadRights() {
	const rights = await read(`rights?${new URLSearchParams({ in: typedIn || "" })}`);
	if (!rights) return;
	setGrant(rights.repository);
	recent = rights.recent;
	project = rights.project;
	draw();
}

const turnsIn = (shown) => shown.activity.filter((event) => event.kind === "turn");

const lastOwnTurn = (shown) => turnsIn(shown).findLast((turn) => canAct(turn.repository));

/** Return a value that changes whenever `recent` may be stale. A turn can bring a new session, and a session that leaves the view has ended. */
const sessionsStamp = (shown) => JSON.stringify([turnsIn(shown), shown.worktrees.map((place) => place.agents.length)]);

function update(event) {
	if (hubView && sessionsStamp(hubView) !== sessionsStamp(event.view)) loadRights();
	const turn = lastOwnTurn(event.view);
	if (hubView && turn && JSON.stringify(turn) !== JSON.stringify(lastOwnTurn(hubView))) closeResultBefore(turn);
	hubView = event.view;
	setClock(event.now);
	showConnection(true);
	draw();
}

/** Tell the styles how tall the header is. Its lines wrap, and whatever else sticks to the top of the window must stay below it. */
function measureHeader() {
	document.documentElement.style.setProperty("--header-height", `${find("header").offsetHeight}px`);
}

hideLink();
new ResizeObserver(measureHeader).observe(find("header"));
listenToControls();
listenToNeeds();
addEventListener("redraw", draw);
addEventListener("keydown", onKey);
addEventListener("focusin", onFocus);
setInterval(updateAges, 15000);

await loadRights();
follow(update, () => showConnection(false));
