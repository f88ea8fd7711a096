#!/bin/bash
# The image's HEALTHCHECK. It runs health.sh, except where that could never pass.
#
# It waits for the node itself, because a start period would also apply to a user's own check.
set -euo pipefail
# shellcheck source=common.sh
. /usr/libexec/gofka/common.sh
# shellcheck source=node.sh
. /usr/libexec/gofka/node.sh

# Whether a node runs here, or a start script is likely to start one.
expects_node() {
    local command
    # The command is read first, because the node can replace its start script at any moment.
    command=$(tr '\0' ' ' < /proc/1/cmdline)
    node_process > /dev/null && return
    command=${command#*/entrypoint.sh }
    # A tools container may share the variables of the brokers.
    local idle='^([a-z/]*sh -c )?[a-z/]*(sleep [[:alnum:]]+|tail -[fF] /dev/null|cat|sh) $'
    idle+='|^[a-z/]*sh -c while (true|:) ?; ?do sleep [[:alnum:]]+ ?; ?done;? $'
    [[ ! $command =~ $idle ]] || return 1
    local start='^$|^-|kafka-server-start|/docker/(run|launch)|/kafka/run\.sh|/gofka/launch\.sh'
    local roles=${KAFKA_PROCESS_ROLES:-}${KAFKA_CFG_PROCESS_ROLES:-}
    [[ $command =~ $start || -n $roles$(mounted_settings)$(files_to_apply) ]]
}

# Whether Docker's DNS hides this container until it is healthy, as it does for the tasks of a
# Swarm service. That shows only before the first check has passed.
is_hidden() {
    local id
    grep -q '^nameserver 127\.0\.0\.11$' /etc/resolv.conf || return 1
    id=$(sed -nE 's|.*/([0-9a-f]{12})[0-9a-f]{52}/resolv\.conf /etc/resolv\.conf .*|\1|p' \
        /proc/self/mountinfo)
    [ -n "$id" ] || return 1
    ! RES_OPTIONS=attempts:1 getent --service dns ahosts "$id." > /dev/null
}

if ! expects_node; then
    echo "This container runs no node."
    exit
fi

state=$(state_file swarm)
if ! read -r place 2> /dev/null < "$state"; then
    place=elsewhere
    ! is_hidden || place=swarm
    echo $place > "$state" || true
fi

# The nodes cannot find each other before they pass, and Swarm would stop one that is recovering.
in_swarm="In a Swarm service, this check does not require the node to be ready."
if [ "$place" = swarm ]; then
    if [ -z "$(files_to_apply)" ] || grep -qsx finished "$(state_file apply)"; then
        echo "$in_swarm"
        exit
    fi
fi

# Docker ends a check after 30 s.
while :; do
    status=0
    output=$(timeout $((SECONDS < 15 ? 25 - SECONDS : 10)) /usr/libexec/gofka/health.sh 2>&1) ||
        status=$?
    ((status != 0 && SECONDS < 15)) || break
    sleep 1
done
((status != 124)) || output="The node does not respond."
echo "${output:-The node is ready.}"
if [ "$place" = swarm ] && ((status != 0 && status != 3)); then
    echo "$in_swarm"
    exit
fi
((status == 0))
