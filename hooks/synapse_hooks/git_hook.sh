#!/bin/sh
# synapse-git hook 2
# Tells the hub what Git is about to do, and stops Git where the hub says no. Then it runs the hook that was here before.
# Written by `synapse-git install`, removed by `synapse-git uninstall`.

kept=''   # the file beside this one that was the hook before
here=''   # this directory, if core.hooksPath leads here: then the directory that it displaced is looked up
hub=''    # the directory where the hub listens for hooks
python='' # asks in the place of this script where the hub does not answer, and starts one where there is none
ask=''
git=''    # the program that a hub uses which is started from here, whatever PATH says by then
release='' # the version of synapse-git that wrote this file
# shellcheck disable=SC2034 # only other tools read it
wraps=''  # the mark of the tool whose hook runs next, if that tool is to take this file for its own

# A checkout that is mounted into a container has an installation on each side. Take this one, unless the one so far
# fits better. The installer adds a call for each; see installations.py.
# shellcheck disable=SC2317,SC2329,SC3067
also() {
	fit=0
	[ ! -O "${1%/*}" ] || fit=2
	[ ! -O "${hub%/*}" ] || fit=$((fit - 2))
	[ ! -x "$2" ] || [ ! -r "$3" ] || fit=$((fit + 1))
	[ ! -x "$python" ] || [ ! -r "$ask" ] || fit=$((fit - 1))
	[ "$fit" -lt 0 ] || hub=$1 python=$2 ask=$3 git=$4 release=$5
}
# ALSO

name=${0##*/} answer='' lines='' next='' aside='' place='' upload=''
# Other tools move a hook aside under such a name, and run it.
case $name in
*.old | *.legacy) name=${name%.*} aside=yes ;;
agent-hook*) name=agent-hook ;;
esac
newline='
'

# The format is in hook_protocol.py. The installer puts the variables that the hub reads in place of VARIABLES.
question() {
	printf '%s\0' 'synapse 3' "$name" "$PPID" "$PWD" $# "$@" "$release" $$ VARIABLES '' &&
		printf '%s' "$lines"
}

# An agent's input may have megabytes, which a shell variable handles too slowly.
copy_input() {
	LC_ALL=C PATH=/usr/bin:/bin:$PATH cat # C: programs of other locales read forty files first
}

# Creating `question` exclusively locks the slot. The hub unlinks it.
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
	if ! question "$@" >>"$place/question"; then # ext4 writes a truncated file to the disk at once
		place=''
		return
	fi
	if [ "$name" = agent-hook ]; then
		exec 3<"$place/question" # to ask again after the hub has unlinked it
		copy_input >>"$place/question"
	fi
	# Descriptor 4 only keeps the other two from blocking as they are opened. Reusing it would make bash keep a copy.
	# shellcheck disable=SC2094 # it is a pipe
	{
		exec 4>&-
		echo "$slot" 1<>"$hub/ring"
		# A pipe ends when nobody is left who could write to it: this ends the wait for a hub that hangs.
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

# Sets `answer` to what arrives in the pipe $1 before a line with a dot; see waiting_hooks.py. The read blocks, and ends
# once a minute, when `sleep` closes the pipe: the agent may have been killed while no hub ran.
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

# A coding agent reads the answer, and goes on where there is none. The shell need not parse the rest then.
if [ "$name" = agent-hook ]; then
	exec 2>/dev/null
	ask_hub "$@"
	if [ -n "$answer" ]; then
		:
	elif [ ! -x "$python" ]; then
		copy_input >/dev/null
	elif [ -n "$place" ]; then
		answer=$("$python" -I "$ask" "$git" late <&3)
	else
		answer=$({ question "$@" && copy_input; } | "$python" -I "$ask" "$git")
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
	# Status 2 makes Claude Code go on, with this text.
	[ -n "$answer" ] || exit 0
	printf '%s\n' "$answer"
	exit 2
fi

warns_without_hub() {
	case $(git config synapse.guard.hubDown) in [Ww][Aa][Rr][Nn]) ;; *) return 1 ;; esac
}

# Without the program nothing can be judged. Whoever took it away on purpose means to refuse nothing.
without_program() {
	answer=ok
	[ ! -f "${python%/bin/*}.uninstalled" ] && [ ! -f "${python%/*/bin/*}.uninstalled" ] || return
	# Git runs the hooks from its configuration and then the one in its directory, which would say the same again.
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

# One line for each Git operation: when, which hook, after which commit, for whom, why.
write_down() {
	record=${GIT_DIR:-.git}/synapse/unchecked
	why=$(git rev-parse -q --verify HEAD)'	'${SYNAPSE_AGENT-}'	'$(printf '%.1000s' "$SYNAPSE_OVERRIDE" | tr '\n\t' '  ')
	grep -qsF -- "$why" "$record" ||
		{ mkdir -p "${record%/*}" && printf '%s\t%s\t%s\n' "$(date -u +%Y-%m-%dT%H:%M:%SZ)" "$name" "$why" >>"$record"; }
}

judge() {
	ask_hub "$@" 2>/dev/null
	[ -n "$answer" ] || [ ! -x "$python" ] || answer=$(question "$@" | "$python" -I "$ask" "$git" ${place:+late})
	[ -n "$answer" ] || without_program
	case $answer in *"$newline"*) printf '%s\n' "${answer#*"$newline"}" >&2 ;; esac
	case $answer in ok*) ;; *) exit 1 ;; esac
}

# The last directory that core.hooksPath names beside this one, else the one that Git would use without it.
find_displaced() {
	displaced=''
	set -f
	IFS=$newline
	for line in $(git config --type=path --get-all core.hooksPath); do
		[ "$line" = "$here" ] || displaced=$line
	done
	unset IFS
	set +f
	[ -n "$displaced" ] || displaced=$(git rev-parse --git-common-dir)/hooks
}

# Another hook of ours would ask a second time.
ours() {
	{ read -r _ && read -r _ product _; } <"$1" 2>/dev/null && [ "$product" = synapse-git ]
}

# It was here before us, has moved us aside since, and runs us: it must not run once more.
of_pre_commit() {
	while IFS= read -r line; do
		case $line in *'generated by pre-commit'*) return 0 ;; esac
	done <"$1"
	return 1
}

# Git would bring the files up to date by itself, if there were no such hook.
push_to_checkout() {
	git update-index -q --ignore-submodules --refresh && git diff-files --quiet --ignore-submodules -- &&
		git diff-index --quiet --cached --ignore-submodules HEAD -- && exec git read-tree -u -m "$1"
	exit 1
}

# Git LFS installs no pre-push where there is one already. Without it, a push sends pointers and no content.
lacks_lfs_upload() {
	[ -n "$(git config filter.lfs.clean)" ] || return
	storage=$(git config --type=path lfs.storage)
	case $storage in /*) ;; *) storage=$(git rev-parse --git-common-dir)/${storage:-lfs} ;; esac
	set -- "$storage"/objects/??
	[ -d "$1" ] && ! PATH=/usr/bin:/bin:$PATH grep -qs '^[^#]*lfs pre-push' "${next:-/dev/null}"
}

has_additions() {
	case $(LC_ALL=C PATH=/usr/bin:/bin:$PATH tail -n 1 "$0") in '# End of synapse-git'*) return 1 ;; esac
}

rewind_input() {
	[ -z "$lines" ] || exec <<-END
		$lines
	END
}

if [ -n "$here" ]; then
	find_displaced
	next=$displaced/$name
fi
# Without the guard both would be one file, so the one that was written last counts.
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
# While the message was written, somebody may have claimed what is in the commit.
commit-msg:*) [ "${GIT_EDITOR-}" = : ] || judge "$@" ;;
# Does one of the references belong to a checkout? The hub knows exactly; most updates are not worth a question.
reference-transaction:prepared) case $lines in *HEAD* | *refs/heads/*) judge "$@" ;; esac ;;
esac

[ "$name" = pre-push ] && lacks_lfs_upload && upload=yes

if [ -n "$next" ]; then
	rewind_input
	# With exec its parent is Git, whose command line some hooks read.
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
