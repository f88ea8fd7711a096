#!/bin/bash
# Stands in for Kafka's tools, by the name that it is called with. It supports what health checks
# and init containers use, and names the gofka command for everything else.
set -euo pipefail
# shellcheck source=common.sh
. /usr/libexec/gofka/common.sh

tool=${0##*/}
tool=${tool%.sh}
split_options "$@"

# Moves the flags for the connection from `words` to `connection`, and waits for the broker.
connect() {
    local rest=() servers=
    connection=()
    set -- "${words[@]}"
    while [ $# -gt 0 ]; do
        case $1 in
            --bootstrap-server | -b) servers=${2:-} && shift ;;
            --command-config) connection+=("--command-config=${2:-}") && shift ;;
            *) rest+=("$1") ;;
        esac
        shift || true
    done
    words=("${rest[@]}")
    connection+=("--bootstrap-server=$servers")
    address=$servers
}

# Runs gofka with the arguments in "$@" and the flags for the connection.
request() {
    [ -n "$address" ] || fail "--bootstrap-server is required"
    wait_for_broker "$address"
    gofka "$1" "$2" "${connection[@]}" "${@:3}"
}

unsupported() {
    fail "${1:+$1 is not supported. }This image has Gofka's commands instead of Kafka's tools." \
        "Use $2, and see its --help"
}

# Gofka's controllers do not speak Kafka's protocol. A health check that asks the controller in its
# own container gets the result of the image's health check.
own_controller="--bootstrap-controller (localhost|127\.0\.0\.1|$HOSTNAME):[0-9]+"
if [[ "$tool ${words[*]}" =~ ^(.*)\ $own_controller(.*)$ ]]; then
    case ${BASH_REMATCH[1]}${BASH_REMATCH[3]} in
        "kafka-cluster list-endpoints" | "kafka-metadata-quorum describe --status")
            /usr/libexec/gofka/health.sh
            echo "This controller is ready. To list the controllers, use gofka voter list."
            exit
            ;;
    esac
fi

case $tool in
    kafka-topics | kafka-storage)
        # shellcheck source=/dev/null
        . "/usr/libexec/gofka/$tool.sh"
        ;;
    kafka-broker-api-versions)
        connect
        [ ${#words[@]} = 0 ] || unsupported "${words[0]}" "gofka cluster status"
        request feature list --output=table
        ;;
    kafka-cluster)
        connect
        [ "${words[*]}" = cluster-id ] || unsupported "${words[*]:0:2}" "gofka cluster status"
        request cluster status --output=json | sed -n 's/^{"cluster":"\([^"]*\)".*/Cluster ID: \1/p'
        ;;
    cub)
        [ "${1:-}" = kafka-ready ] || unsupported "${1:-}" "gofka cluster wait"
        for index in "${!words[@]}"; do
            [[ ${words[index]} != -c && ${words[index]} != --config ]] ||
                words[index]=--command-config
        done
        connect
        [ ${#words[@]} = 3 ] || unsupported "this form of kafka-ready" "gofka cluster wait"
        exec gofka cluster wait "${connection[@]}" "--nodes=${words[1]}" "--timeout=${words[2]}s"
        ;;
    kafka-server-start)
        [[ $# -gt 0 && $1 != -* ]] || unsupported "${1:-}" "gofka FILE"
        require_access "${1%/*}"
        # Kafka's images write their variables into the default files, which do not exist here.
        default='^/(etc|opt|opt/bitnami)/kafka/(config/|docker/)?(kraft/)?'
        default+='(server|kafka|broker|controller)\.properties$'
        if [[ -e $1 || ! $1 =~ $default ]]; then
            reads_kafka_variables ||
                fail "$1 is read only if GOFKA_KAFKA_ENV is true. Set that, or run: gofka $1"
            export GOFKA_IMAGE_KAFKA_FILE=$1
        fi
        exec /usr/libexec/gofka/launch.sh "${@:2}"
        ;;
    kafka-acls) unsupported "" "gofka acl" ;;
    kafka-configs) unsupported "" "gofka config, gofka user or gofka quota" ;;
    kafka-console-consumer) unsupported "" "gofka consume" ;;
    kafka-console-producer) unsupported "" "gofka produce" ;;
    kafka-consumer-groups) unsupported "" "gofka group" ;;
    kafka-features) unsupported "" "gofka feature" ;;
    kafka-get-offsets) unsupported "" "gofka topic describe" ;;
    kafka-metadata-quorum) unsupported "" "gofka voter list" ;;
    kafka-transactions) unsupported "" "gofka transaction" ;;
    *) unsupported "" "gofka partition" ;;
esac
