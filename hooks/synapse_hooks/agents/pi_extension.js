// Hook of synapse-git, version 1
// Asks before a tool edits what another agent may hold. Written by `synapse-git agents install`, and removed by
// `synapse-git agents uninstall`. Whatever goes wrong here stops no tool.
import { spawn } from "node:child_process"

const HOOK = '"${XDG_DATA_HOME:-$HOME/.local/share}/synapse-git/agent-hook"'
const TOOLS = ["edit", "write", "bash"]
// Any tool in neither list comes from an MCP server or an extension, and may write anything.
// Pi reports each call that a codemode script makes by itself.
const HARMLESS = ["read", "grep", "find", "ls", "tool_search", "codemode"]

// As the hub knows tools: those of extensions by the prefix of MCP tools.
function describe({ toolName, toolCallId, input }) {
  const isKnown = TOOLS.includes(toolName) || toolName.startsWith("mcp__")
  return { tool_name: isKnown ? toolName : `mcp__extension__${toolName}`, tool_input: input, tool_use_id: toolCallId }
}

function textOf(content) {
  if (typeof content === "string") return content
  const texts = content.filter((part) => part.type === "text").map((part) => part.text)
  return texts.join(" ")
}

function ask(event, ctx, more = {}) {
  return new Promise((resolve) => {
    const payload = JSON.stringify({ session_id: ctx.sessionManager.getSessionId(), cwd: ctx.cwd, ...more })
    const child = spawn("sh", ["-c", `[ ! -x ${HOOK} ] || exec ${HOOK} pi ${event}`], {
      stdio: ["pipe", "pipe", "ignore"],
      timeout: 10000,
    })
    let said = ""
    child.stdout.setEncoding("utf8").on("data", (part) => (said += part))
    child.stdin.on("error", () => {})
    child.on("error", () => resolve("{}"))
    child.on("close", () => resolve(said))
    child.stdin.end(payload)
  })
    .then(JSON.parse)
    .catch(() => ({})) // Pi blocks a tool whose handler throws
}

// Pi loads both the user's copy of this file and the project's, and gives their handlers of one event the same context.
// This maps each context to the copy that got it first. Only that copy asks the hub.
const firstCopies = (globalThis[Symbol.for("synapse-git.firstCopies")] ??= new WeakMap())

export default function (pi) {
  const thisCopy = Symbol()
  // What the hub has said at the session's start or at a prompt, until the model's next request can take it.
  const unread = []
  let lastAnswer = {}
  // Has `input` reported the next message of the user? And which of the queued ones come from extensions?
  let isReported = false
  const fromExtensions = new Set()

  function on(name, handler) {
    pi.on(name, (event, ctx) => {
      if (!firstCopies.has(ctx)) firstCopies.set(ctx, thisCopy)
      if (firstCopies.get(ctx) === thisCopy) return handler(event, ctx)
    })
  }

  async function report(event, ctx, more) {
    const { context, reason, lesson } = await ask(event, ctx, more)
    if (context) unread.push(context)
    if (reason || lesson) ctx.ui.notify(reason || lesson, "info")
    // The hook has answered a prompt such as `undo` itself.
    if (reason) return { action: "handled" }
  }

  on("session_start", (event, ctx) => report("session_start", ctx, { source: event.reason }))
  on("session_compact", (event, ctx) => report("session_start", ctx, { source: "compact" }))
  on("input", (event, ctx) => {
    const isTyped = event.source !== "extension"
    // A prompt that is queued during a turn begins its own turn only when it is delivered.
    if (event.streamingBehavior) {
      if (!isTyped) fromExtensions.add(event.text)
      return
    }
    isReported = true
    return report("input", ctx, { prompt: isTyped ? event.text : "", can_block: true })
  })
  on("message_start", async ({ message }, ctx) => {
    if (message.role !== "user") return
    const prompt = textOf(message.content)
    if (!isReported && !fromExtensions.delete(prompt)) await report("input", ctx, { prompt })
    isReported = false
  })
  on("before_agent_start", () => {
    if (!unread.length) return
    return { message: { customType: "synapse-git", content: unread.splice(0).join("\n"), display: false } }
  })
  on("tool_call", async (event, ctx) => {
    if (HARMLESS.includes(event.toolName)) return
    const { reason } = await ask("tool_call", ctx, describe(event))
    if (reason) return { block: true, reason }
  })
  on("tool_result", async (event, ctx) => {
    if (HARMLESS.includes(event.toolName)) return
    // The result of a nested call goes to a script, so the hub keeps its notices for the next one.
    const isNested = Boolean(event.parentToolCallId)
    const more = { ...describe(event), failed: event.isError, drops_answer: isNested }
    if (isNested) return void (await ask("tool_result", ctx, more))
    await report("tool_result", ctx, more)
    if (!unread.length) return
    const note = { type: "text", text: unread.splice(0).join("\n") }
    return { content: [...event.content, note], structuredContent: event.structuredContent }
  })
  on("agent_end", (event) => {
    const { content = [], stopReason, errorMessage } = event.messages.findLast((one) => one.role === "assistant") ?? {}
    lastAnswer = { last_assistant_message: textOf(content), status: stopReason, error: errorMessage }
  })
  on("agent_settled", (event, ctx) => report("agent_settled", ctx, { ...lastAnswer, aborted: event.aborted }))
  on("session_shutdown", (event, ctx) => report("session_shutdown", ctx, { reason: event.reason }))
}
