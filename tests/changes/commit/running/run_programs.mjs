// For each line of input, load a program's files and print what its exported functions return, or the error.
import { createInterface } from "node:readline";
import vm from "node:vm";

async function builtIn(specifier) {
  const exported = await import(specifier);
  return new vm.SyntheticModule(Object.keys(exported), function () {
    for (const [name, value] of Object.entries(exported)) this.setExport(name, value);
  });
}

async function run({ files, argument }) {
  const modules = new Map();
  for (const [path, text] of Object.entries(files)) modules.set(`./${path}`, new vm.SourceTextModule(text));
  const resolve = (specifier) => modules.get(specifier) ?? builtIn(specifier);
  const results = {};
  for (const [path, module] of modules) {
    if (module.status === "unlinked") await module.link(resolve);
    await module.evaluate();
    const moduleName = path.slice("./".length, -".js".length);
    for (const [name, call] of Object.entries(module.namespace)) results[`${moduleName}.${name}`] = call(argument);
  }
  return results;
}

// A failed link also rejects the promises of the other imports.
process.on("unhandledRejection", () => {});
for await (const line of createInterface({ input: process.stdin })) {
  console.log(JSON.stringify(await run(JSON.parse(line)).catch(String)));
}
