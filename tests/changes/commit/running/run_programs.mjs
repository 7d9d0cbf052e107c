// For each line of input, load a program's files and print what its exported functions return, or the error.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";

async function run(folder, { files, argument }) {
  writeFileSync(join(folder, "package.json"), '{"type": "module"}');
  for (const [path, text] of Object.entries(files)) writeFileSync(join(folder, path), text);
  const results = {};
  for (const path of Object.keys(files)) {
    const exported = await import(pathToFileURL(join(folder, path)));
    for (const [name, call] of Object.entries(exported)) results[`${basename(path, ".js")}.${name}`] = call(argument);
  }
  return results;
}

for await (const line of createInterface({ input: process.stdin })) {
  // Node.js caches modules by their path, so each program gets a new folder.
  const folder = mkdtempSync(join(tmpdir(), "program-"));
  const answer = await run(folder, JSON.parse(line)).catch(String);
  rmSync(folder, { recursive: true });
  console.log(JSON.stringify(answer));
}
