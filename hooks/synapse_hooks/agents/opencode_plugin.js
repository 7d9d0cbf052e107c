// Hook of synapse-git, version 2
// Asks before a tool edits what another agent may hold. Written by `synapse-git agents install`, and removed by
// `synapse-git agents uninstall`. Whatever goes wrong here stops no tool.
import { spawn } from "node:child_process"

const HOOK = '"${XDG_DATA_HOME:-$HOME/.local/share}/synapse-git/agent-hook"'
const TOOLS = ["edit", "multiedit", "write", "patch", "apply_patch", "bash", "shell"]

function ask(event, payload) {
  return new Promise((resolve) => {
    const child = spawn("sh", ["-c", `[ ! -x ${HOOK} ] || exec ${HOOK} opencode ${event}`], {
      stdio: ["pipe", "pipe", "ignore"],
      timeout: 10000,
    })
    let said = ""
    child.stdout.on("data", (part) => (said += part))
    child.stdin.on("error", () => {})
    child.on("error", () => resolve({}))
    child.on("close", () => {
      try {
        resolve(JSON.parse(said))
      } catch {
        resolve({})
      }
    })
    child.stdin.end(JSON.stringify(payload))
  })
}

// What both versions of OpenCode have in common. `parentOf`: the session that a subagent's session works for.
function reporter(directory, parentOf) {
  const tops = new Map()
  const news = new Map()

  async function top(id) {
    if (!tops.has(id)) {
      const parent = await parentOf(id).catch(() => undefined)
      tops.set(id, parent ? await top(parent) : id)
    }
    return tops.get(id)
  }

  async function tell(event, id, more = {}) {
    const session = await top(id)
    return ask(event, { session_id: session, cwd: directory, ...(session === id ? {} : { agent_id: id }), ...more })
  }

  return {
    top,
    tell,
    before: async (id, tool, given) => {
      if (!TOOLS.includes(tool)) return
      const { reason } = await tell("tool.execute.before", id, { tool_name: tool, tool_input: given })
      if (reason) throw new Error(reason)
    },
    after: async (id, tool, given) => {
      if (!TOOLS.includes(tool)) return ""
      const { context } = await tell("tool.execute.after", id, { tool_name: tool, tool_input: given })
      return context ? `\n${context}` : ""
    },
    // What a session should know from its start on. It is asked for once, and stays the same.
    atStart: async (id) => {
      if (!news.has(id)) news.set(id, tell("session.created", id))
      return (await news.get(id)).context
    },
  }
}

// Version 1.
async function server({ client, directory }) {
  const report = reporter(directory, async (id) => (await client.session.get({ path: { id } })).data?.parentID)
  return {
    "tool.execute.before": (input, output) => report.before(input.sessionID, input.tool, output.args),
    "tool.execute.after": async (input, output) => {
      output.output += await report.after(input.sessionID, input.tool, input.args)
    },
    "experimental.chat.system.transform": async (input, output) => {
      const context = input.sessionID && (await report.atStart(input.sessionID))
      if (context) output.system.push(context)
    },
    "shell.env": async (input, output) => {
      if (input.sessionID) output.env.OPENCODE_SESSION_ID = await report.top(input.sessionID)
    },
    event: async ({ event }) => {
      const about = event.properties ?? {}
      if (event.type === "session.idle") await report.tell("session.idle", about.sessionID)
      if (event.type === "session.deleted" && about.info) await report.tell("session.deleted", about.info.id)
    },
  }
}

// Version 2.
async function setup(context) {
  const report = reporter(context.location.directory, async (id) => (await context.session.get({ sessionID: id })).parentID)
  const commands = new Map() // which session runs a command: its shell is not told
  await context.tool.hook("execute.before", async (call) => {
    await report.before(call.sessionID, call.tool, call.input)
    if (call.tool === "shell") commands.set(call.input.command, await report.top(call.sessionID))
  })
  await context.tool.hook("execute.after", async (call) => {
    if (call.tool === "shell") commands.delete(call.input.command)
    const told = await report.after(call.sessionID, call.tool, call.input)
    if (!told || call.status !== "completed") return
    const { content = "" } = call.result
    const parts = typeof content === "string" ? [{ type: "text", text: content }] : content
    call.result = { ...call.result, content: [...parts, { type: "text", text: told }] }
  })
  await context.shell.hook("create.before", (shell) => {
    const session = commands.get(shell.command)
    if (session) shell.env.OPENCODE_SESSION_ID = session
  })
  await context.session.hook("context", async (request) => {
    const told = await report.atStart(request.sessionID)
    if (told) request.system.push({ type: "text", text: told })
  })
  await context.session.hook("experimental.idle", (idle) => report.tell("session.idle", idle.sessionID)).catch(() => {})
}

export default { id: "synapse-git", server, setup }
