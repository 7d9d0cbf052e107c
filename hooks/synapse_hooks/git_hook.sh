#!/bin/sh
# synapse-git hook 2
# Asks the hub, synapse-git's background server, about what Git is going to do, and stops Git if the hub refuses. Then it
# runs the hook that was here before. Under the name `agent-hook`, this script serves coding agents instead of Git.
# Written by `synapse-git install`, removed by `synapse-git uninstall`.

kept=''   # the hook that was here before, relative to this directory
here=''   # this directory, if our core.hooksPath leads here. Then the project's own hooks directory is looked up
hub=''    # the directory where the hub listens for hooks
python='' # the Python that runs $ask
ask=''    # the module that takes over if the hub does not answer, and starts a hub if there is none
git=''    # the Git program for a hub that is started from here, whatever PATH says by then
release='' # the version of synapse-git that wrote this file
# shellcheck disable=SC2034 # only other tools read it
wraps=''  # the marker of the tool whose hook runs next, if that tool should treat this file as its own

# also HUB PYTHON ASK GIT RELEASE: switch to this installation, unless the one chosen so far fits this machine better.
# A checkout that is mounted into a container has one installation on the host and one in the container. The installer
# adds a call for each further installation; see installations.py.
# shellcheck disable=SC2317,SC2329,SC3067
also() {
	fit=0
	[ ! -O "${1%/*}" ] || fit=4
	[ ! -O "${hub%/*}" ] || fit=$((fit - 4))
	[ ! -x "$2" ] || fit=$((fit + 2))
	[ ! -x "$python" ] || fit=$((fit - 2))
	[ ! -x "${2%/*}/synapse-git" ] || fit=$((fit + 1))
	[ ! -x "${python%/*}/synapse-git" ] || fit=$((fit - 1))
	[ "$fit" -lt 0 ] || hub=$1 python=$2 ask=$3 git=$4 release=$5
}
# ALSO

name=${0##*/} answer='' lines='' next='' aside='' place='' upload=''
# Other tools rename an existing hook by adding .old or .legacy, and may then run it under that name.
case $name in
*.old | *.legacy) name=${name%.*} aside=yes ;;
agent-hook*) name=agent-hook ;;
esac
newline='
'

# Print the request for the hub. The format is in hook_protocol.py. The installer replaces the word VARIABLES by the
# environment variables that the hub reads.
question() {
	printf '%s\0' 'synapse 3' "$name" "$PPID" "$PWD" $# "$@" "$release" $$ VARIABLES '' &&
		printf '%s' "$lines"
}

# Copy standard input with `cat`. An agent may send megabytes, which a shell variable handles too slowly.
copy_input() {
	LC_ALL=C PATH=/usr/bin:/bin:$PATH cat # in other locales, a program reads forty files before it starts
}

# Send the request, and set `answer`. It stays empty if no hub answers within a second.
# The hub has numbered directories, or slots. Lock one by creating its file `question`, which the hub later deletes.
# Then write the slot's number to the pipe `ring`, and read the slot's pipe `answer` up to a line with a single dot.
ask_hub() {
	# shellcheck disable=SC3067 # dash, bash, ksh, zsh and busybox know -O
	[ -z "${SYNAPSE_HUB-}" ] && [ -O "$hub/ring" ] && read -r pid <"$hub/pid" && kill -0 "$pid" || return
	slot=10
	set -C
	while [ -d "$hub/$slot" ] && ! true >"$hub/$slot/question"; do
		slot=$((slot + 1))
	done
	set +C
	[ -d "$hub/$slot" ] || return
	place=$hub/$slot
	if ! question "$@" >>"$place/question"; then # append, since ext4 flushes a truncated file to the disk at once
		place=''
		return
	fi
	if [ "$name" = agent-hook ]; then
		exec 3<"$place/question" # keep the request open, to send it again after the hub has deleted the file
		copy_input >>"$place/question"
	fi
	# Opening one end of a pipe blocks until the other end is open. Descriptor 4 opens both, only to prevent that. Its
	# number is not reused, because bash would then keep a copy of it.
	# shellcheck disable=SC2094 # it is a pipe
	{
		exec 4>&-
		echo "$slot" 1<>"$hub/ring"
		# This is the timeout. When `sleep` exits, the pipe has no writer left, so the read ends even if the hub hangs.
		LC_ALL=C PATH=/usr/bin:/bin:$PATH sleep 1 >&5 &
		trap 'kill -9 $!; exit 130' INT TERM HUP
		exec 5>&-
		while IFS= read -r line && [ "$line" != . ]; do
			answer=$answer${answer:+$newline}$line
		done
	} 4<>"$place/answer" <"$place/answer" 5>"$place/answer"
	kill -9 $!
	wait $! # bash reports the kill here, where standard error is discarded, and not at some later command
	trap - INT TERM HUP
	[ "$line" = . ] || answer=''
}

# Wait for the user to send the agent a comment. Set `answer` to what arrives in the pipe $1 before a line with a dot;
# see waiting_hooks.py. Once a minute, `sleep` closes the pipe and so ends the read. The loop then checks that the agent
# is still alive, since it may have been killed while no hub was running.
await_comment() {
	answer='' last=''
	[ -p "$1" ] || return
	# shellcheck disable=SC2094 # it is a pipe
	exec 4<>"$1" 3<"$1" 4>&-
	trap 'kill -9 $!; exit 0' INT TERM HUP
	until [ -n "$last" ]; do
		if [ -p "$1" ] && kill -0 "$PPID"; then
			{ LC_ALL=C PATH=/usr/bin:/bin:$PATH sleep 60 3<&- & } >"$1"
		else
			last=yes
			: &
		fi
		while IFS= read -r line <&3 && [ "$line" != . ]; do
			answer=$answer$line$newline
		done
		[ "$line" != . ] || { last=yes && kill -9 $!; }
		wait $!
	done
}

# Succeed if synapse-git was uninstalled on purpose. A file ending in .uninstalled says so, and everything is allowed.
is_uninstalled() {
	[ -f "${python%/bin/*}.uninstalled" ] || [ -f "${python%/*/bin/*}.uninstalled" ]
}

# Set `answer` to a warning for the coding agent $1 at the event $2, when synapse-git itself cannot run. The formats are
# those of `Dialect.tell`. Most agents read a note only after a tool call.
warn_agent() {
	answer=''
	! is_uninstalled || return
	gone='"synapse-git cannot run, so this call was not checked against the work of others.'
	gone=$gone' The user has to install it again, and then run: synapse-git doctor"'
	note='"hookSpecificOutput":{"hookEventName":"'${2-}'","additionalContext":'$gone'}'
	case ${1-}:${2-} in
	# Cursor runs Claude Code's hooks too, and blocks the call if this answer has another format than its own.
	claude:PreToolUse) [ -n "${CURSOR_VERSION-}" ] || answer='{"systemMessage":'$gone,$note'}' ;;
	cursor:postToolUse) answer='{"additional_context":'$gone'}' ;;
	copilot:postToolUse) answer='{"additionalContext":'$gone'}' ;;
	*:tool.execute.after | *:tool_result) answer='{"context":'$gone'}' ;;
	*:PostToolUse | *:AfterTool) answer='{'$note'}' ;;
	esac
}

# Serve a coding agent. It reads the answer from standard output, and continues if there is none. This comes early in
# the file, so that the shell need not parse the rest.
if [ "$name" = agent-hook ]; then
	exec 2>/dev/null
	ask_hub "$@"
	if [ -n "$answer" ]; then
		:
	elif [ ! -x "$python" ]; then
		copy_input >/dev/null
		warn_agent "$@"
	elif [ -n "$place" ]; then
		answer=$("$python" -I "$ask" "$git" late <&3) || warn_agent "$@"
	else
		answer=$({ question "$@" && copy_input; } | "$python" -I "$ask" "$git") || warn_agent "$@"
	fi
	if [ "${2-}" != Wait ]; then
		case $answer in '{'*) printf '%s\n' "$answer" ;; esac
		exit 0
	fi
	case $answer in
	wait"$newline"*) await_comment "${answer#*"$newline"}" ;;
	wake"$newline"*) answer=${answer#*"$newline"} ;;
	*) exit 0 ;;
	esac
	# Exit status 2 wakes Claude Code, and gives it this text.
	[ -n "$answer" ] || exit 0
	printf '%s\n' "$answer"
	exit 2
fi

warns_without_hub() {
	case $(git config synapse.guard.hubDown) in [Ww][Aa][Rr][Nn]) ;; *) return 1 ;; esac
}

# Set `answer` when synapse-git itself cannot run, so that nothing can be checked.
without_program() {
	answer=ok
	! is_uninstalled || return
	# Git runs the hooks from its configuration first, and then the one in its hooks directory. If that one is ours too,
	# leave the message to it.
	last=$(git rev-parse --git-path hooks)/$name
	# shellcheck disable=SC3013 # dash, bash, ksh, zsh and busybox know -ef
	if [ -x "$last" ] && [ ! "$last" -ef "$0" ] && ours "$last"; then
		return
	fi
	gone="synapse-git cannot run ($python), so this change was not checked against other agents' work."
	if [ -n "${SYNAPSE_OVERRIDE-}" ] && write_down; then
		answer="ok${newline}$gone It goes in, and is recorded in $record"
	elif [ "$name" = pre-push ] || warns_without_hub; then
		answer="ok${newline}$gone It goes in."
	else
		switch=$(printf '%s' "${python%/bin/*}.uninstalled" | PATH=/usr/bin:/bin:$PATH sed "s/'/'\\\\''/g")
		answer="no${newline}refused: $gone
Install it again, or in this container too, then: synapse-git install
To remove the guard from all repositories instead: mkdir -p '${switch%/*}' && touch '$switch'
Its hooks then only run your own. They have 'synapse-git hook' in their second line.
To have such changes go in all the same: git config synapse.guard.hubDown warn"
	fi
}

# Record an unchecked Git operation, once. The line has the time, the hook, HEAD, the agent and SYNAPSE_OVERRIDE.
write_down() {
	record=${GIT_DIR:-.git}/synapse/unchecked
	why=$(git rev-parse -q --verify HEAD)'	'${SYNAPSE_AGENT-}'	'$(printf '%.1000s' "$SYNAPSE_OVERRIDE" | tr '\n\t' '  ')
	grep -qsF -- "$why" "$record" ||
		{ mkdir -p "${record%/*}" && printf '%s\t%s\t%s\n' "$(date -u +%Y-%m-%dT%H:%M:%SZ)" "$name" "$why" >>"$record"; }
}

# Get a decision, print its message, and exit with status 1 if the Git operation is refused.
judge() {
	ask_hub "$@" 2>/dev/null
	[ -n "$answer" ] || [ ! -x "$python" ] || answer=$(question "$@" | "$python" -I "$ask" "$git" ${place:+late})
	[ -n "$answer" ] || without_program
	case $answer in *"$newline"*) printf '%s\n' "${answer#*"$newline"}" >&2 ;; esac
	case $answer in ok*) ;; *) exit 1 ;; esac
}

# Set `displaced` to the hooks directory that Git would use without us. That is the last value of core.hooksPath other
# than this directory, or else Git's default.
find_displaced() {
	displaced=''
	set -f
	IFS=$newline
	for line in $(git config --type=path --get-all core.hooksPath); do
		[ "$line" = "$here" ] || displaced=$line
	done
	unset IFS
	set +f
	[ -z "$displaced" ] || return 0
	# A commit runs several hooks. In the root of a main checkout, they need no Git process to find the git dir.
	if [ -z "${GIT_DIR-}${GIT_COMMON_DIR-}" ] && [ -f .git/HEAD ] && [ -d .git/objects ] && [ ! -e .git/commondir ]; then
		displaced=.git/hooks
	else
		displaced=$(git rev-parse --git-common-dir)/hooks
	fi
}

# Succeed if the file $1 is one of our hooks. Running it next would ask the hub a second time.
ours() {
	{ read -r _ && read -r _ product _; } <"$1" 2>/dev/null && [ "$product" = synapse-git ]
}

# Succeed if the tool pre-commit has written the hook $1. Say pre-commit was installed both before and after us. Its new
# hook has renamed ours and runs it, so we must not also run pre-commit's old hook.
of_pre_commit() {
	while IFS= read -r line; do
		case $line in *'generated by pre-commit'*) return 0 ;; esac
	done <"$1"
	return 1
}

# Do what Git does when there is no push-to-checkout hook: update the checked-out files.
push_to_checkout() {
	git update-index -q --ignore-submodules --refresh && git diff-files --quiet --ignore-submodules -- &&
		git diff-index --quiet --cached --ignore-submodules HEAD -- && exec git read-tree -u -m "$1"
	exit 1
}

# Succeed if we have to run the upload of Git LFS ourselves. LFS installs no pre-push hook where there already is one.
# Without the upload, a push sends pointers and no content.
lacks_lfs_upload() {
	[ -n "$(git config filter.lfs.clean)" ] || return
	storage=$(git config --type=path lfs.storage)
	case $storage in /*) ;; *) storage=$(git rev-parse --git-common-dir)/${storage:-lfs} ;; esac
	set -- "$storage"/objects/??
	[ -d "$1" ] && ! PATH=/usr/bin:/bin:$PATH grep -qs '^[^#]*lfs pre-push' "${next:-/dev/null}"
}

# Succeed if somebody has appended lines to this file.
has_additions() {
	case $(LC_ALL=C PATH=/usr/bin:/bin:$PATH tail -n 1 "$0") in '# End of synapse-git'*) return 1 ;; esac
}

# Put the lines that this script has read back on standard input, for the next reader.
rewind_input() {
	[ -z "$lines" ] || exec <<-END
		$lines
	END
}

if [ -n "$here" ]; then
	find_displaced
	next=$displaced/$name
fi
# Choose the hook to run next. Without us, the displaced hook and the kept hook would be one file, so the newer one wins.
# shellcheck disable=SC3013 # dash, bash, ksh, zsh and busybox know -nt
if [ -n "$kept" ] && [ -e "${0%/*}/$kept" ] && { [ ! -e "$next" ] || [ ! "$next" -nt "${0%/*}/$kept" ]; }; then
	next=${0%/*}/$kept
fi
if [ ! -f "$next" ] || [ ! -x "$next" ] || ours "$next" || { [ -n "$aside" ] && of_pre_commit "$next"; }; then
	next=''
fi

case $name:${1-} in
pre-push:* | reference-transaction:prepared) lines=$(PATH=/usr/bin:/bin:$PATH && cat) ;;
esac
case $name:${1-} in
prepare-commit-msg:* | pre-applypatch:* | pre-push:* | update:*) judge "$@" ;;
# Check again if an editor was open, since somebody may have claimed the committed files in that time.
commit-msg:*) [ "${GIT_EDITOR-}" = : ] || judge "$@" ;;
# Most ref updates cannot affect a checkout, so ask only about HEAD and branches. The hub makes the exact check.
reference-transaction:prepared) case $lines in *HEAD* | *refs/heads/*) judge "$@" ;; esac ;;
esac

[ "$name" = pre-push ] && lacks_lfs_upload && upload=yes

if [ -n "$next" ]; then
	rewind_input
	# Use exec if nothing runs afterwards. The next hook's parent is then Git, whose command line some hooks read.
	[ -n "$upload" ] || has_additions || exec "$next" "$@"
	"$next" "$@" || exit
elif [ -n "$here" ] && [ "$name" = push-to-checkout ]; then
	push_to_checkout "$@"
fi
if [ -n "$upload" ]; then
	rewind_input
	git lfs pre-push "$@" || {
		echo 'synapse-git: the push was stopped, since Git LFS could not upload its content.' >&2
		exit 1
	}
fi
[ "$name" != pre-push ] || rewind_input
# End of synapse-git's hook. Lines that you add below run last, and survive upgrades.
