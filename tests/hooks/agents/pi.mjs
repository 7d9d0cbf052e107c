// Calls our extension as Pi does: node pi.mjs EXTENSION... Reads a list of events, and prints the result of each.
import { readFileSync } from "node:fs"

const handlers = {}
for (const path of process.argv.slice(2)) {
  const install = (await import(path)).default
  install({ on: (name, handler) => (handlers[name] ??= []).push(handler) })
}

const results = []
for (const event of JSON.parse(readFileSync(0, "utf8"))) {
  const ui = { notify: (text) => console.error(text) }
  const ctx = { ui, cwd: process.cwd(), sessionManager: { getSessionId: () => "one" } }
  let result = null
  for (const handler of handlers[event.type]) {
    result = (await handler({ ...event }, ctx)) ?? result
    if (result?.block) break
  }
  results.push(result)
}
console.log(JSON.stringify(results))
