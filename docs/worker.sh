#!/bin/sh
# Do one task of a fleet, in this worker's own worktree and branch. After a crash, run it again.
#   SYNAPSE_AGENT=NAME worker.sh TASK COMMAND PATH...
set -eu
usage='usage: SYNAPSE_AGENT=NAME worker.sh TASK COMMAND PATH...'
: "${SYNAPSE_AGENT:?$usage}" "${3:?$usage}"
task=$1 edit=$2
shift 2

# Exit status 3 means that the hub or the team's owner is down, so try again.
synapse() {
    until synapse-git "$@"; do
        [ $? -eq 3 ] || return 1
        sleep 1
    done
}

if git config remote.origin.url >/dev/null; then
    # Without --refmap=, parallel fetches would contend for the lock of origin/main.
    update() { git fetch -q --refmap= origin main && git rebase -q FETCH_HEAD; }
    land() { git push -q origin HEAD:main; }
else
    update() { git rebase -q main; }
    land() { synapse-git land; }
fi

# The checkpoint names the staged files, so it counts only in a worktree that still has them.
progress() { echo "{\"staged\": \"$(git write-tree)\"}"; }

# Update only after the claim: the last holder may have changed these files.
synapse claim -t "$task" --shared --ttl "${TTL:-30m}" --wait 2h -- "$@"
saved=$(synapse checkpoint -t "$task" --show)
if [ "$saved" != "$(progress)" ]; then
    [ -z "$(git status --porcelain)" ] || git stash push -u -m "left by a crash"
    update
    # A worker that crashed may have landed the task already.
    git log --format=%s | grep -qxF -e "$task" || sh -c "$edit"
    git add -A
    # This fails if the lease has run out, so a worker that was too slow commits nothing.
    synapse checkpoint -t "$task" --data "$(progress)"
fi
git diff --cached --quiet || git commit -qm "$task"

for attempt in 1 2 3 4 5 6 7 8 9 10; do
    update
    if land; then
        synapse release -t "$task"
        exit
    fi
    sleep "$attempt" # another worker has landed first
done
exit 1
