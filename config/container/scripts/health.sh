#!/bin/bash
# Succeeds if the node of this container is ready, and has applied the mounted file if there is one.
# The exit status is 1 if it is not ready, and 3 if only the file is not applied.
set -euo pipefail
# shellcheck source=common.sh
. /usr/libexec/gofka/common.sh
# shellcheck source=node.sh
. /usr/libexec/gofka/node.sh

# A node with Kafka's variables may be a controller. Its HTTP port is 8080, or 8081 on a controller.
# Returns 1 if nothing responds there, as with another http.addr.
ask_http_port() {
    local port response ports=(8080 8081)
    if [ -n "${GOFKA_HTTP_ADDR:-}" ]; then
        ports=("${GOFKA_HTTP_ADDR##*:}")
    fi
    for port in "${ports[@]}"; do
        response=$(printf 'GET /health HTTP/1.0\r\nHost: localhost\r\n\r\n' |
            nc -w 5 127.0.0.1 "$port" 2> /dev/null) || continue
        if [[ $response = HTTP/1.?\ 200* && $response = *'"ready":true'* ]]; then
            return
        fi
        fail "the node is not ready: ${response##*$'\n'}"
    done
    return 1
}

if ! replaces_kafka || ! ask_http_port; then
    if node=$(node_process) && address=$(owner_address "$node"); then
        gofka cluster status "--bootstrap-server=$address" || exit 1
    elif replaces_kafka; then
        fail "the node does not respond on its HTTP port"
    else
        gofka cluster status || exit 1
    fi
fi

file=$(files_to_apply)
[ -n "$file" ] || exit 0
state=$(cat "$(state_file apply)" 2> /dev/null) ||
    state="the file is applied only if it exists when the image's own scripts start the node"
if [ "$state" != finished ]; then
    echo "$file is not applied: $state" >&2
    exit 3
fi
