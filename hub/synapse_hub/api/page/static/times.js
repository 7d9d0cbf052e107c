// Format times. Timestamps come from the server's clock, which may differ from the browser's.

import { make } from "./dom.js";

// How many seconds the server's clock is ahead of the browser's.
let ahead = 0;

export function setClock(hubTime) {
	ahead = hubTime - Date.now() / 1000;
}

export const now = () => Date.now() / 1000 + ahead;
export const clock = (at) => new Date((at - ahead) * 1000).toLocaleTimeString([], { hour: "2-digit", minute: "2-digit", hour12: false });

function span(seconds) {
	const minutes = Math.floor(seconds / 60);
	if (minutes < 1) return "just now";
	if (minutes < 120) return `${minutes} min ago`;
	return minutes < 48 * 60 ? `${Math.floor(minutes / 60)} h ago` : `${Math.floor(minutes / 60 / 24)} d ago`;
}

export const ago = (at) => make("time", { "data-at": at, title: clock(at) }, span(now() - at));

export function updateAges() {
	for (const time of document.querySelectorAll("time[data-at]")) time.textContent = span(now() - time.dataset.at);
}
