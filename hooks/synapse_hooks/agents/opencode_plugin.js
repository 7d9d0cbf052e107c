// Hook of synapse-git, version 2
// Asks before a tool edits what another agent may hold. Written by `synapse-git agents install`, and removed by
// `synapse-git agents uninstall`. Whatever goes wrong here stops no tool.
import { spawn } from "node:child_process"

const HOOK = '"${XDG_DATA_HOME:-$HOME/.local/share}/synapse-git/agent-hook"'
const TOOLS = ["edit", "multiedit", "write", "patch", "apply_patch", "bash", "shell"]
// OpenCode's other tools. Any tool in neither list comes from an MCP server or a plugin, and may write anything.
const HARMLESS = [
  ...["read", "list", "glob", "grep", "lsp", "webfetch", "websearch", "codesearch", "skill", "question", "invalid"],
  ...["task", "subagent", "batch", "execute", "todowrite", "todoread", "plan_enter", "plan_exit"],
]

// As the hub knows tools: those of MCP servers by the prefix that other agents give them.
function describe(tool, given) {
  return { tool_name: TOOLS.includes(tool) ? tool : `mcp__${tool.replace("_", "__")}`, tool_input: given }
}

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

  // What a session should know from its start on. It is asked for once, and stays the same.
  async function atStart(id) {
    if (!news.has(id)) news.set(id, tell("session.created", id))
    return (await news.get(id)).context
  }

  return {
    top,
    tell,
    atStart,
    prompted: async (id, parts) => {
      const typed = parts.filter((part) => part.type === "text" && !part.synthetic)
      await atStart(id)
      await tell("chat.message", id, { prompt: typed.map((part) => part.text).join(" ") })
    },
    before: async (id, tool, given) => {
      if (HARMLESS.includes(tool)) return
      const { reason } = await tell("tool.execute.before", id, describe(tool, given))
      if (reason) throw new Error(reason)
    },
    after: async (id, tool, given, more = {}) => {
      if (HARMLESS.includes(tool)) return ""
      const { context } = await tell("tool.execute.after", id, { ...describe(tool, given), ...more })
      return context ? `\n${context}` : ""
    },
  }
}

// Version 1.
async function server({ client, directory }) {
  const report = reporter(directory, async (id) => (await client.session.get({ path: { id } })).data?.parentID)
  return {
    "tool.execute.before": (input, output) => report.before(input.sessionID, input.tool, output.args),
    "tool.execute.after": async (input, output) => {
      const told = await report.after(input.sessionID, input.tool, input.args)
      if (!told) return
      // The result of an MCP tool has parts instead of a text.
      if (Array.isArray(output.content)) output.content.push({ type: "text", text: told })
      else output.output += told
    },
    "chat.message": (input, output) => report.prompted(input.sessionID, output.parts ?? []),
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
    // A failed call has no result to add to, so the hub keeps its notices for the next one.
    const failed = call.status !== "completed"
    const told = await report.after(call.sessionID, call.tool, call.input, { drops_answer: failed })
    if (!told || failed) return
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
  await context.session
    .hook("prompt", (event) => report.prompted(event.sessionID, [{ type: "text", text: event.prompt?.text ?? "" }]))
    .catch(() => {})
  await context.session.hook("experimental.idle", (idle) => report.tell("session.idle", idle.sessionID)).catch(() => {})
}

export default { id: "synapse-git", server, setup }
