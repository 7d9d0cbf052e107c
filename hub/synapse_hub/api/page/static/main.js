// Start the page, and draw it again whenever the hub's view or the selection changes.

import { find } from "./dom.js";
import { keepingFocus } from "./focus.js";
import { read } from "./hub.js";
import { onKey } from "./keys.js";
import { canAct, hideLink, setGrant } from "./link.js";
import { drawOverview } from "./overview.js";
import { drawReview, listenToControls } from "./review.js";
import { addEnded, chosen, keepSelection, keyOf } from "./selection.js";
import { setClock, updateAges } from "./times.js";

let view = null;

function draw() {
	if (!view) return;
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

/** `latest`: where the repository's newest turn was when the page was opened, with its agent. */
function update(told, latest) {
	const selected = view?.worktrees.find((place) => keyOf(place) === chosen.worktree);
	view = told.view;
	if (latest) addEnded(view, latest, latest.agents[0].name);
	// An undo of an agent's last changes must not take it off the page.
	if (chosen.name && chosen.part && canAct(selected?.repository)) addEnded(view, selected, chosen.name);
	setClock(told.now);
	showConnection(true);
	draw();
}

hideLink();
listenToControls();
addEventListener("redraw", draw);
addEventListener("keydown", onKey);
setInterval(updateAges, 15000);

const rights = await read("rights");
setGrant(rights?.repository);
const events = new EventSource("live");
events.onmessage = (event) => update(JSON.parse(event.data), rights?.latest);
events.onerror = () => showConnection(false);
