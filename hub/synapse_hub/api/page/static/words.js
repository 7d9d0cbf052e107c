// Numbers, lists and names as text.

export const count = (number, what) => `${number} ${what}${number === 1 ? "" : "s"}`;
export const total = (items, key) => items.reduce((sum, one) => sum + one[key], 0);
export const few = (names) => names.length < 4 ? names.join(", ").replace(/, ([^,]*)$/, " and $1") : `${names.slice(0, 2).join(", ")} and ${names.length - 2} more`;

/** Quote a word for a shell, like `texts.shell` in the Python code. The word must not contain control characters. */
export const shell = (word) => /^[\w@%+:,./-][\w@%+=:,./-]*$/.test(word) ? word : `'${word.replaceAll("'", `'"'"'`)}'`;

/** Replace control characters and changes of writing direction by codes such as <U+202E>. They could hide what a line really says. */
export const visible = (text) => text.replace(/[\0-\x08\x0b-\x1f\x7f\u202a-\u202e\u2066-\u2069]/g, (one) => `<U+${one.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0")}>`);
