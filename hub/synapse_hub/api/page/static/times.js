// Format times in the browser's time zone. Timestamps come from the server's clock, which may differ from the browser's.

import { make } from "./dom.js";

// A smaller difference between the clocks is only the delay of the server's message. It must not move a time into the next minute.
const SAME_CLOCK_S = 2;

// How many seconds the server's clock is ahead of the browser's.
let ahead = 0;

export function setClock(hubTime) {
	const difference = hubTime - Date.now() / 1000;
	ahead = Math.abs(difference) < SAME_CLOCK_S ? 0 : difference;
}

export const now = () => Date.now() / 1000 + ahead;
const dateOf = (at) => new Date((at - ahead) * 1000);
export const clock = (at) => dateOf(at).toLocaleTimeString([], { hour: "2-digit", minute: "2-digit", hourCycle: "h23" });

function day(at) {
	const date = dateOf(at);
	return [date.getFullYear(), date.getMonth() + 1, date.getDate()].map((number) => String(number).padStart(2, "0")).join("-");
}

/** Format a time of day, with its date unless that is today. */
export const moment = (at) => day(at) === day(now()) ? clock(at) : `${day(at)} ${clock(at)}`;

function span(seconds) {
	const minutes = Math.floor(seconds / 60);
	if (minutes < 1) return "just now";
	if (minutes < 120) return `${minutes} min ago`;
	return minutes < 48 * 60 ? `${Math.floor(minutes / 60)} h ago` : `${Math.floor(minutes / 60 / 24)} d ago`;
}

export const ago = (at) => make("time", { "data-at": at, title: moment(at) }, span(now() - at));

export function updateAges() {
	for (const time of document.querySelectorAll("time[data-at]")) time.textContent = span(now() - time.dataset.at);
}
