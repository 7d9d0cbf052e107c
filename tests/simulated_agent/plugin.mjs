// Calls our plugin as OpenCode 1 or 2 does: node plugin.mjs PLUGIN DIRECTORY VERSION. Each line that it is given is a
// call (what happens, the session, its parent's session, the tool and what that is given), and answered by a line.
import { createInterface } from "node:readline"

const [, , file, directory, version] = process.argv
const plugin = (await import(file)).default
const parents = {}

async function first() {
  const get = async ({ path }) => ({ data: { id: path.id, parentID: parents[path.id] } })
  const hooks = await plugin.server({ directory, client: { session: { get } } })
  return {
    before: (sessionID, tool, args) => hooks["tool.execute.before"]({ tool, sessionID, callID: "1" }, { args }),
    after: async (sessionID, tool, args) => {
      const result = { title: "", output: "done", metadata: {} }
      await hooks["tool.execute.after"]({ tool, sessionID, callID: "1", args }, result)
      return result.output.replace("done", "")
    },
    start: async (sessionID) => {
      const request = { system: [] }
      await hooks["experimental.chat.system.transform"]({ sessionID, model: {} }, request)
      return request.system.join()
    },
    shell: async (sessionID) => {
      const shell = { env: {} }
      await hooks["shell.env"]({ cwd: directory, sessionID, callID: "1" }, shell)
      return shell.env.OPENCODE_SESSION_ID
    },
    end: async (id) => {
      await hooks.event({ event: { type: "session.deleted", properties: { info: { id } } } })
    },
  }
}

async function second() {
  const hooks = {}
  const hook = async (name, callback) => {
    hooks[name] = callback
    return { dispose: async () => {} }
  }
  const get = async ({ sessionID }) => ({ id: sessionID, parentID: parents[sessionID] })
  await plugin.setup({ location: { directory }, session: { get, hook }, tool: { hook }, shell: { hook } })
  return {
    before: (sessionID, tool, input) => hooks["execute.before"]({ tool, sessionID, id: "1", input }),
    after: async (sessionID, tool, input) => {
      const call = { tool, sessionID, id: "1", input, status: "completed", result: { content: "done" } }
      await hooks["execute.after"](call)
      return call.result.content === "done" ? "" : call.result.content[1].text
    },
    start: async (sessionID) => {
      const request = { sessionID, system: [] }
      await hooks.context(request)
      return request.system.map((part) => part.text).join()
    },
    shell: async (sessionID, tool, input) => {
      const shell = { command: input.command, cwd: directory, env: {} }
      await hooks["execute.before"]({ tool, sessionID, id: "1", input })
      await hooks["create.before"](shell)
      return shell.env.OPENCODE_SESSION_ID
    },
    end: async (sessionID) => {
      await hooks["experimental.idle"]({ sessionID, background: [] })
    },
  }
}

const opencode = await (version === "1" ? first() : second())
for await (const line of createInterface({ input: process.stdin })) {
  const [what, { session_id: session, parent, tool_name: tool, tool_input: given }] = JSON.parse(line)
  parents[session] = parent
  const said = await opencode[what](session, tool, given).catch((error) => error.message)
  console.log(JSON.stringify(said ?? ""))
}
