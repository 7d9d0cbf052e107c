// Send requests to the hub, the server behind this page.

import { secret } from "./link.js";
import { redraw } from "./selection.js";

const HIDDEN_POLL_MS = 30000;
const PING_PAUSE_MS = 4000;
const PING_TIMEOUT_MS = 8000;

/** A cache of the hub's last answer about the current selection, such as its diff. */
class Resource {
	#name;
	#subject = "";
	#query = "";
	#stamp = null;
	#answer;
	#request = null;

	constructor(name) {
		this.#name = name;
	}

	/** Return the answer about `subject`, or undefined until it arrives. Request it again, with `options`, whenever `stamp` changes. */
	get(subject, stamp, options = {}) {
		const isOther = JSON.stringify(subject) !== this.#subject;
		if (isOther) this.#answer = undefined;
		// Do not slow the hub down during an action. Everything is requested again afterwards.
		const mayAsk = !this.#request && !document.body.classList.contains("busy");
		if (isOther || (stamp !== this.#stamp && mayAsk)) {
			this.#subject = JSON.stringify(subject);
			this.#query = new URLSearchParams({ ...subject, ...options });
			this.#stamp = stamp;
			this.reload();
		}
		return this.#answer;
	}

	outdate() {
		this.#stamp = null;
	}

	async reload(options = {}) {
		const request = this.#request = read(`${this.#name}?${this.#query}&${new URLSearchParams(options)}`);
		const answer = await request;
		if (request !== this.#request) return; // a later request has replaced this one
		this.#request = null;
		this.#answer = answer || { ...this.#answer, problem: "The changes cannot be loaded. To reconnect: synapse-git web" };
		redraw();
	}
}

export const loadedTurns = new Resource("turns");
export const loadedDiff = new Resource("diff");

/** Fetch the JSON at `path`. Resolve to null on failure. */
export const read = (path) => fetch(path).then((response) => response.json()).catch(() => null);

/**
 * Call `onView` with each update from the hub. A browser opens at most six connections to a port, for all of its tabs together.
 * So only a visible tab keeps a connection open. A hidden tab polls, which keeps the count in its title current.
 */
export function follow(onView, onError) {
	let events = null, poll = 0;
	function connect() {
		events?.close();
		clearTimeout(poll);
		events = new EventSource("live");
		events.onerror = onError;
		events.onmessage = (event) => {
			if (document.hidden) pause();
			onView(JSON.parse(event.data));
		};
	}
	function pause() {
		events.close();
		clearTimeout(poll);
		poll = setTimeout(connect, HIDDEN_POLL_MS);
	}
	// A frozen hub, or a dead SSH tunnel, leaves the connection open and silent. A new connection gets a view as soon as the hub is back.
	async function ping() {
		try {
			if (!document.hidden) await fetch("ping", { signal: AbortSignal.timeout(PING_TIMEOUT_MS) });
		} catch {
			onError();
			connect();
		}
		setTimeout(ping, PING_PAUSE_MS);
	}
	document.addEventListener("visibilitychange", () => document.hidden ? pause() : connect());
	connect();
	setTimeout(ping, PING_PAUSE_MS);
}

/** Ask the hub to carry out an action, and resolve to its reply. Any failure becomes a reply with the result "refused". */
export async function post(action, body) {
	const headers = { "Content-Type": "application/json", "Synapse-Secret": secret };
	try {
		// Under the page's own referrer policy, a browser may send the origin as "null".
		const response = await fetch(action, { method: "POST", headers, body: JSON.stringify(body), referrerPolicy: "same-origin" });
		if (response.headers.get("Content-Type") === "application/json") return await response.json();
		return { result: "refused", text: "That did not work", details: [await response.text()] };
	} catch {
		return {
			result: "refused",
			text: "The hub does not answer",
			details: ["It is not known whether anything was changed. A new page will show it."],
			commands: [["Open one", "synapse-git web"]],
		};
	}
}
