#!/bin/bash
# Stands in for Kafka's tools, by the name that it is called with. Those that work on this
# container's own node are here, and gofka kafka-tool has the others.
set -euo pipefail
# shellcheck source=common.sh
. /usr/libexec/gofka/common.sh

tool=${0##*/}
tool=${tool%.sh}
split_options "$@"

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
    kafka-storage)
        # shellcheck source=/dev/null
        . "/usr/libexec/gofka/$tool.sh"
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
    *) exec gofka kafka-tool "$tool" "$@" ;;
esac
