// Hook of synapse-git, version 2
// An OpenCode plugin. Before a tool runs, it asks synapse-git's background server (the hub) whether another agent holds
// the files. A failure in this plugin never stops a tool. `synapse-git agents install` has written this file, and
// `synapse-git agents uninstall` removes it.
import { spawn } from "node:child_process"

const HOOK = '"${XDG_DATA_HOME:-$HOME/.local/share}/synapse-git/agent-hook"'
const TOOLS = ["edit", "multiedit", "write", "patch", "apply_patch", "bash", "shell"]
// OpenCode's other tools. Any tool in neither list comes from an MCP server or a plugin, and may write anything.
const HARMLESS = [
  ...["read", "list", "glob", "grep", "lsp", "webfetch", "websearch", "codesearch", "skill", "question", "invalid"],
  ...["task", "subagent", "batch", "execute", "todowrite", "todoread", "plan_enter", "plan_exit"],
]

// Describe a tool call for the hub. A tool from an MCP server gets the prefix `mcp__`, which other agents use.
function describe(tool, args) {
  return { tool_name: TOOLS.includes(tool) ? tool : `mcp__${tool.replace("_", "__")}`, tool_input: args }
}

// Run our hook script, and resolve to its JSON answer, or to {} on any failure.
function ask(event, payload) {
  return new Promise((resolve) => {
    const child = spawn("sh", ["-c", `[ ! -x ${HOOK} ] || exec ${HOOK} opencode ${event}`], {
      stdio: ["pipe", "pipe", "ignore"],
      timeout: 10000,
    })
    let printed = ""
    child.stdout.on("data", (part) => (printed += part))
    child.stdin.on("error", () => {})
    child.on("error", () => resolve({}))
    child.on("close", () => {
      try {
        resolve(JSON.parse(printed))
      } catch {
        resolve({})
      }
    })
    child.stdin.end(JSON.stringify(payload))
  })
}

// Return the functions that report to the hub, for both versions of OpenCode's plugin interface.
// `parentOf` resolves a subagent's session id to the id of the session that started it.
function reporter(directory, parentOf) {
  const topSessions = new Map()
  const startAnswers = new Map()

  // Return the id of the top-level session that the session `id` belongs to.
  async function top(id) {
    if (!topSessions.has(id)) {
      const parent = await parentOf(id).catch(() => undefined)
      topSessions.set(id, parent ? await top(parent) : id)
    }
    return topSessions.get(id)
  }

  async function tell(event, id, more = {}) {
    const session = await top(id)
    return ask(event, { session_id: session, cwd: directory, ...(session === id ? {} : { agent_id: id }), ...more })
  }

  // Return the text that the hub gives a session at its start. The hub is asked only once for each session.
  async function atStart(id) {
    if (!startAnswers.has(id)) startAnswers.set(id, tell("session.created", id))
    return (await startAnswers.get(id)).context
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
    before: async (id, tool, args) => {
      if (HARMLESS.includes(tool)) return
      const { reason } = await tell("tool.execute.before", id, describe(tool, args))
      if (reason) throw new Error(reason)
    },
    after: async (id, tool, args, more = {}) => {
      if (HARMLESS.includes(tool)) return ""
      const { context } = await tell("tool.execute.after", id, { ...describe(tool, args), ...more })
      return context ? `\n${context}` : ""
    },
  }
}

// The entry point for version 1 of OpenCode.
async function server({ client, directory }) {
  const report = reporter(directory, async (id) => (await client.session.get({ path: { id } })).data?.parentID)
  return {
    "tool.execute.before": (input, output) => report.before(input.sessionID, input.tool, output.args),
    "tool.execute.after": async (input, output) => {
      const notice = await report.after(input.sessionID, input.tool, input.args)
      if (!notice) return
      // The result of an MCP tool has parts instead of a text.
      if (Array.isArray(output.content)) output.content.push({ type: "text", text: notice })
      else output.output += notice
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

// The entry point for version 2 of OpenCode.
async function setup(context) {
  const report = reporter(context.location.directory, async (id) => (await context.session.get({ sessionID: id })).parentID)
  // OpenCode does not tell the shell hook which session runs a command, so remember that here.
  const commands = new Map()
  await context.tool.hook("execute.before", async (call) => {
    await report.before(call.sessionID, call.tool, call.input)
    if (call.tool === "shell") commands.set(call.input.command, await report.top(call.sessionID))
  })
  await context.tool.hook("execute.after", async (call) => {
    if (call.tool === "shell") commands.delete(call.input.command)
    // A failed call has no result to append text to, so the hub keeps its notices for the next call.
    const failed = call.status !== "completed"
    const notice = await report.after(call.sessionID, call.tool, call.input, { drops_answer: failed })
    if (!notice || failed) return
    const { content = "" } = call.result
    const parts = typeof content === "string" ? [{ type: "text", text: content }] : content
    call.result = { ...call.result, content: [...parts, { type: "text", text: notice }] }
  })
  await context.shell.hook("create.before", (shell) => {
    const session = commands.get(shell.command)
    if (session) shell.env.OPENCODE_SESSION_ID = session
  })
  await context.session.hook("context", async (request) => {
    const notice = await report.atStart(request.sessionID)
    if (notice) request.system.push({ type: "text", text: notice })
  })
  await context.session
    .hook("prompt", (event) => report.prompted(event.sessionID, [{ type: "text", text: event.prompt?.text ?? "" }]))
    .catch(() => {})
  await context.session.hook("experimental.idle", (idle) => report.tell("session.idle", idle.sessionID)).catch(() => {})
}

export default { id: "synapse-git", server, setup }
