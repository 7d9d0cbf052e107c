// Print TypeScript's errors in one file of a project that is neither installed nor built: node typecheck.js TSC FILE
const fs = require("fs");
const path = require("path");
const [tsc, file] = process.argv.slice(2);
const ts = require(path.join(fs.realpathSync(tsc), "../.."));

const config = ts.findConfigFile(path.resolve(path.dirname(file)), fs.existsSync);
const host = { ...ts.sys, onUnRecoverableConfigFileDiagnostic() {} };
const given = (config && ts.getParsedCommandLineOfConfigFile(config, {}, host)?.options) || {};

// Each package's sources stand in for its build.
const paths = { ...given.paths };
for (const manifest of ts.sys.readDirectory(".", [".json"], [], ["packages/*/package.json"])) {
  const name = ts.readConfigFile(manifest, ts.sys.readFile).config?.name;
  paths[name] ??= ["../src", "../src/lib"].map((sources) => path.resolve(manifest, sources));
}
const program = ts.createProgram([file], {
  paths,
  baseUrl: given.baseUrl,
  pathsBasePath: given.pathsBasePath ?? process.cwd(),
  module: ts.ModuleKind.ESNext,
  moduleResolution: ts.ModuleResolutionKind.Bundler,
  jsx: ts.JsxEmit.Preserve,
  lib: ["lib.es5.d.ts"],
  types: [],
  allowJs: true,
});
for (const error of program.getSemanticDiagnostics(program.getSourceFile(file))) {
  console.log(`${file}: ${ts.flattenDiagnosticMessageText(error.messageText, " ")}`);
}
