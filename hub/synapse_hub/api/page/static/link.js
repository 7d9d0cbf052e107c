// What the link says: where `web` was typed, and what this page may do.

const fragment = new URLSearchParams(location.hash.slice(1));

/** The checkout in which `web` was typed, if any. A path that is not UTF-8 cannot be matched. */
export const typedIn = fragment.get("in")?.includes("\ufffd") ? null : fragment.get("in");

/** The agent in whose terminal `web` was typed, if any. */
export const typedInSession = fragment.get("session");

/** The tab keeps it for a reload. */
export const secret = fragment.get("secret") || sessionStorage.getItem(location.pathname) || "";

let grantedRepository = "";

/** Take the used link and its secret out of the address bar. */
export function hideLink() {
	sessionStorage.setItem(location.pathname, secret);
	history.replaceState(null, "", location.pathname + location.hash.replace(/&secret=.*/, ""));
}

export function setGrant(repository) {
	grantedRepository = secret && repository;
}

export const isReadOnly = () => !grantedRepository;
export const canAct = (repository) => !isReadOnly() && repository === grantedRepository;
