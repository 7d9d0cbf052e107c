// Hook of synapse-git, version 1
// A Pi extension. Before a tool runs, it asks synapse-git's background server (the hub) whether another agent holds the
// files. A failure in this extension never stops a tool. `synapse-git agents install` has written this file, and
// `synapse-git agents uninstall` removes it.
import { spawn } from "node:child_process"

const HOOK = '"${XDG_DATA_HOME:-$HOME/.local/share}/synapse-git/agent-hook"'
const TOOLS = ["edit", "write", "bash"]
// Any tool in neither list comes from an MCP server or an extension, and may write anything.
// `codemode` is harmless because Pi separately reports each tool call that a codemode script makes.
const HARMLESS = ["read", "grep", "find", "ls", "tool_search", "codemode"]

// Describe a tool call for the hub. An extension's tool is named like an MCP tool, with the prefix `mcp__`.
function describe({ toolName, toolCallId, input }) {
  const isKnown = TOOLS.includes(toolName) || toolName.startsWith("mcp__")
  return { tool_name: isKnown ? toolName : `mcp__extension__${toolName}`, tool_input: input, tool_use_id: toolCallId }
}

function textOf(content) {
  if (typeof content === "string") return content
  const texts = content.filter((part) => part.type === "text").map((part) => part.text)
  return texts.join(" ")
}

// Run our hook script, and resolve to its JSON answer, or to {} on any failure.
function ask(event, ctx, more = {}) {
  return new Promise((resolve) => {
    const payload = JSON.stringify({ session_id: ctx.sessionManager.getSessionId(), cwd: ctx.cwd, ...more })
    const child = spawn("sh", ["-c", `[ ! -x ${HOOK} ] || exec ${HOOK} pi ${event}`], {
      stdio: ["pipe", "pipe", "ignore"],
      timeout: 10000,
    })
    let printed = ""
    child.stdout.setEncoding("utf8").on("data", (part) => (printed += part))
    child.stdin.on("error", () => {})
    child.on("error", () => resolve("{}"))
    child.on("close", () => resolve(printed))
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
  // Texts from the hub, such as at the session's start or at a prompt, which wait for the next request to the model.
  const unread = []
  let lastAnswer = {}
  // True if the `input` handler has already reported the user's next message.
  let isReported = false
  // The queued prompts that extensions have sent, and that the user has not typed.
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
    // The result of a nested call goes to a script and not to the model, so the hub keeps its notices for the next call.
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
