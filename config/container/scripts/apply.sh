#!/bin/bash
# Applies the file $1 through the node with process ID $2, whose arguments follow. Records the
# result for health.sh.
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

until address=$(owner_address "$node"); do
    [ -d "/proc/$node" ] || exit
    sleep 0.2
done
exec gofka apply-agent mounted "$file" "--broker=$address" "--state=$state"
