#!/bin/bash
# Applies the file $1 through the node with process ID $2, whose arguments follow. Records the
# result for health.sh.
#
# A failure does not stop the node, or a mistake in the file would stop a whole cluster at its next
# restart. It is tried again, because a topic may need brokers that have not started yet.
set -euo pipefail
# shellcheck source=common.sh
. /usr/libexec/gofka/common.sh
# shellcheck source=node.sh
. /usr/libexec/gofka/node.sh

file=$1 node=$2
shift 2
state=$(state_file apply)

# Whether the last source that sets process.roles leaves out the broker.
is_only_controller() {
    local word roles
    roles=$({
        cat "${GOFKA_IMAGE_KAFKA_FILE:-/dev/null}" && echo
        ! reads_kafka_variables || env | grep ^KAFKA_
        for word in "${@#--config=}"; do
            [ ! -f "$word" ] || { cat "$word" && echo; }
        done
        env | grep ^GOFKA_
        grep -oE 'process\.roles[= ]\S+' <<< "$*"
    } | grep -iE '^\s*"?(GOFKA_|KAFKA_|KAFKA_CFG_)?process[._]roles' | tail --lines 1)
    [[ ${roles,,} = *controller* && ${roles,,} != *broker* ]]
}

if is_only_controller "$@"; then
    echo "gofka: this node is only a controller, so it leaves $file to the brokers" >&2
    echo finished > "$state"
    exit
fi

delay=1 reported=''
while [ -d "/proc/$node" ]; do
    if ! address=$(owner_address "$node"); then
        sleep 0.2
        continue
    fi
    if output=$(gofka apply "$file" --yes "--bootstrap-server=$address" 2>&1); then
        printf '%s\n' "$output" "gofka: applied $file" >&2
        echo finished > "$state"
        exit
    fi
    # Docker keeps only the beginning of a check's output, and the error follows the plan.
    tail --lines 20 <<< "$output" > "$state"
    if [ "$output" != "$reported" ]; then
        echo "gofka: ERROR: cannot apply $file. The container is not healthy until a later" \
            "attempt succeeds:"$'\n'"$output" >&2
        reported=$output
    fi
    sleep $delay
    delay=$((delay < 16 ? delay * 2 : delay))
done
