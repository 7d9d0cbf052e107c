// Read the page's URL, which says where the user ran `synapse-git web`, and has the secret that allows actions such as Undo.

const fragment = new URLSearchParams(location.hash.slice(1));

/** The checkout in which the user ran the command, or null. It is also null for a path that is not UTF-8, which cannot be matched. */
export const typedIn = fragment.get("in")?.includes("\ufffd") ? null : fragment.get("in");

/** The agent in whose terminal the user ran the command, or null. */
export const typedInSession = fragment.get("session");

/** The secret that authorises actions. `hideLink` saves it in the tab's storage, so that it survives a reload. */
export const secret = fragment.get("secret") || sessionStorage.getItem(location.pathname) || "";

let grantedRepository = "";

/** Remove the query string and the secret from the address bar. */
export function hideLink() {
	sessionStorage.setItem(location.pathname, secret);
	history.replaceState(null, "", location.pathname + location.hash.replace(/&secret=.*/, ""));
}

export function setGrant(repository) {
	grantedRepository = secret && repository;
}

export const isReadOnly = () => !grantedRepository;
export const canAct = (repository) => !isReadOnly() && repository === grantedRepository;
