// A colour for each agent.

const hues = new Map();

export function hue(name) {
	if (!hues.has(name)) hues.set(name, (250 + hues.size * 137.5) % 360);
	return { "--hue": hues.get(name) };
}
