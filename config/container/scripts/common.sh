#!/bin/bash
# Functions that the other scripts of the image share.

fail() {
    printf '%s: %s\n' "${0##*/}" "$*" >&2
    exit 1
}

# Prints the path of a mounted server.properties, if there is one. The image itself has none.
mounted_settings() {
    local directory
    for directory in /mnt/shared/config /etc/kafka/docker /opt/kafka/config{,/kraft} \
        /bitnami/kafka/config /opt/bitnami/kafka/config; do
        if [ -e "$directory/server.properties" ]; then
            echo "$directory/server.properties"
            return
        fi
    done
}

# Fails if this user cannot enter one of the directories in "$@", or one above it. The security
# settings in there would look as if they did not exist.
require_access() {
    local directory
    for directory; do
        while [[ $directory = /*/* || $directory = /bitnami ]]; do
            if [ -d "$directory" ] && [ ! -x "$directory" ]; then
                fail "user $(id -u) cannot enter $directory, which may have settings. Run the" \
                    "container as the owner of that directory, or change its permissions"
            fi
            directory=${directory%/*}
        done
    done
}

# Whether the node reads the KAFKA_ variables. The broker accepts the same spellings.
reads_kafka_variables() {
    local value=${GOFKA_KAFKA_ENV:-}
    [[ ${value,,} =~ ^[[:space:]]*true[[:space:]]*$ ]]
}

# Whether the container was configured for one of Kafka's images.
replaces_kafka() {
    reads_kafka_variables || return 1
    local name
    for name in KAFKA_{,CFG_}{NODE_ID,BROKER_ID,PROCESS_ROLES,LISTENERS,ADVERTISED_LISTENERS} \
        KAFKA_{,CFG_}{CONTROLLER_QUORUM_VOTERS,ZOOKEEPER_CONNECT}; do
        [ -z "${!name:-}" ] || return 0
    done
    [ -n "$(mounted_settings)" ]
}

# Rewrites the words in "$@" into the array `words`, with --name=value as two words.
split_options() {
    words=()
    local word
    for word; do
        case $word in
            --*=*) words+=("${word%%=*}" "${word#*=}") ;;
            *) words+=("$word") ;;
        esac
    done
}
