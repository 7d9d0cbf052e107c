// Calls our extension as Pi does: node pi.mjs EXTENSION. Reads a list of events, and prints what each handler returns.
import { readFileSync } from "node:fs"

const handlers = {}
const install = (await import(process.argv[2])).default
install({ on: (name, handler) => (handlers[name] = handler) })

const ctx = { cwd: process.cwd(), sessionManager: { getSessionId: () => "one" } }
const results = []
for (const event of JSON.parse(readFileSync(0, "utf8"))) {
  results.push((await handlers[event.type](event, ctx)) ?? null)
}
console.log(JSON.stringify(results))
