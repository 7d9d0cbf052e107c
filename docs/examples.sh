# shellcheck shell=bash
# Simulates a coding agent for the examples in the manual. Load it into bash or zsh:  . ~/synapse-git/docs/examples.sh
#
#   new_shop                 make a protected scratch repository in a temporary directory, and go there
#   prompt AGENT TEXT        begin a turn
#   edit AGENT FILE OLD NEW  replace text within a line
#   run AGENT COMMAND        run a shell command
#   answer AGENT             end the turn
#   finish AGENT             end its session
#   new_machine NAME         simulate another machine, with its own hub and a clone of this repository
#   on NAME COMMAND…         run a command in that machine's clone
#
# Like Claude Code, the simulated agent calls the hook, acts unless the hook objects, and calls the hook again. The hook's
# answers are printed. The examples use names such as claude-01, since no real session's name has a leading zero.

new_shop() {
    cd "$(mktemp -d)" && git init -q -b main shop && cd shop &&
        printf 'def login(): ...\n\ndef search(): ...\n' >shop.py && echo '# Shop' >README.md &&
        git add . && git commit -qm 'A shop' && git config synapse.guard.brief false &&
        synapse-git install >/dev/null && synapse-git agents install claude >/dev/null
}

new_machine() {
    git clone -q "$PWD" "../$1/shop" &&
        printf '[user]\nname = %s\nemail = %s@example.com\n' "$1" "$1" >"../$1/.gitconfig"
}

# Each simulated machine has its own home directory, so a team that is made there does not affect your real hub.
on() (
    cd "../$1/shop" || exit
    shift
    unset XDG_CONFIG_HOME XDG_DATA_HOME XDG_STATE_HOME XDG_CACHE_HOME SYNAPSE_HUB
    HOME=${PWD%/shop} "$@"
)

prompt() { _hook UserPromptSubmit "$1" "\"prompt\": $(_json "$2")"; }

edit() {
    # shellcheck disable=SC2016 # Perl's variables
    _tool "$1" Edit "\"file_path\": $(_json "$2"), \"old_string\": $(_json "$3"), \"new_string\": $(_json "$4")" \
        perl -pi -e 'BEGIN { ($old, $new) = splice @ARGV, 0, 2 } s/\Q$old/$new/' -- "$3" "$4" "$2"
}

run() { _tool "$1" Bash "\"command\": $(_json "$2")" sh -c "$2"; }

answer() { _hook Stop "$1" '"stop_hook_active": false'; }

finish() { _hook SessionEnd "$1" '"reason": "other"'; }

_json() { printf '"%s"' "$(printf %s "$1" | sed 's/[\\"]/\\&/g')"; }

# _tool AGENT TOOL INPUT COMMAND…
_tool() {
    local agent=$1 fields="\"tool_name\": \"$2\", \"tool_input\": {$3}"
    shift 3
    _hook PreToolUse "$agent" "$fields" || return
    CLAUDE_CODE_SESSION_ID=$agent SYNAPSE_AGENT=$agent "$@"
    _hook PostToolUse "$agent" "$fields"
}

# _hook EVENT AGENT FIELDS
_hook() {
    printf '{"session_id": "%s", "cwd": %s, %s}' "$2" "$(_json "$PWD")" "$3" |
        SYNAPSE_AGENT=$2 "${XDG_DATA_HOME:-$HOME/.local/share}/synapse-git/agent-hook" claude "$1" |
        python3 -IS -c 'import json, sys
answer = json.load(sys.stdin)
for_model = answer.get("hookSpecificOutput", {})
for text in filter(None, [answer.get("systemMessage"), for_model.get("additionalContext")]):
    print(text)
if "permissionDecision" in for_model:
    sys.exit("[{permissionDecision}] {permissionDecisionReason}".format(**for_model))'
}
