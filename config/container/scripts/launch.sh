#!/bin/bash
# Starts the node with the arguments in "$@". Tells it what is mounted at the paths of Kafka's
# images, and what `kafka-storage format` has recorded.
set -euo pipefail
# shellcheck source=common.sh
. /usr/libexec/gofka/common.sh
# shellcheck source=node.sh
. /usr/libexec/gofka/node.sh

# The volumes at the default data directories of those images, as MOUNT_POINT:DIRECTORY.
volumes=(
    /var/lib/kafka{/data,}:/var/lib/kafka/data /bitnami{/kafka/data,/kafka,}:/bitnami/kafka/data
    /tmp/kafka-logs:/tmp/kafka-logs /tmp/kraft-combined-logs:/tmp/kraft-combined-logs
)

if ! reads_kafka_variables; then
    # A node that has run with those variables keeps its data.
    lists=("${KAFKA_LOG_DIRS:-}" "${KAFKA_CFG_LOG_DIRS:-}" "${KAFKA_LOG_DIR:-}"
        "${KAFKA_CFG_LOG_DIR:-}")
    file=$(mounted_settings)
    if [ -r "$file" ]; then
        setting='s/^\s*log\.dirs?\s*[=: ]\s*(\S(.*\S)?)\s*$/\1/p'
        mapfile -t -O ${#lists[@]} lists < <(sed -nE "$setting" "$file")
    fi
    for list in "${lists[@]}" "${volumes[@]#*:}"; do
        first=${list%%,*}
        if [ ! -e /var/lib/gofka/meta.properties ] && [ -e "$first/meta.properties" ] &&
            [ ! -e "$first/bootstrap.checkpoint" ]; then
            echo "gofka: $first has this node's data, so it is the default log.dir" >&2
            export GOFKA_IMAGE_LOG_DIR=$list
            break
        fi
    done
    exec_node "$@"
fi

require_access /mnt/shared/config /etc/kafka/docker /opt/kafka/config/kraft \
    {,/opt}/bitnami/kafka/config/certs

if [ ! -e /var/lib/gofka/meta.properties ]; then
    for pair in "${volumes[@]}"; do
        if mountpoint --quiet "${pair%:*}"; then
            export GOFKA_IMAGE_LOG_DIR=${pair#*:}
            break
        fi
    done
fi

file=${GOFKA_IMAGE_KAFKA_FILE:-$(mounted_settings)}
if [ -n "$file" ]; then
    export GOFKA_IMAGE_KAFKA_FILE=$file
    if [[ $file = */bitnami/* && -n "${!KAFKA_CFG_*}" ]]; then
        echo "gofka: $file is mounted, so these variables are ignored, as in Bitnami's image:" \
            "${!KAFKA_CFG_*}" >&2
        unset "${!KAFKA_CFG_@}"
    fi
fi
for file in {/opt,}/bitnami/kafka/config/kafka_jaas.conf; do
    if [ -f "$file" ]; then
        export KAFKA_OPTS="-Djava.security.auth.login.config=$file ${KAFKA_OPTS:-}"
    fi
done
if compgen -G '/docker-entrypoint-initdb.d/*' > /dev/null; then
    fail "the scripts in /docker-entrypoint-initdb.d are not supported. Run them in an init" \
        "container, and remove the mount"
fi

if [ -f /etc/kafka/cluster-id ] && [ -z "${CLUSTER_ID:-}${KAFKA_KRAFT_CLUSTER_ID:-}" ]; then
    CLUSTER_ID=$(< /etc/kafka/cluster-id)
    export CLUSTER_ID
fi
if [ -f /etc/kafka/scram-users ]; then
    GOFKA_IMAGE_SCRAM_USERS=$(< /etc/kafka/scram-users)
    export GOFKA_IMAGE_SCRAM_USERS
fi
exec_node "$@"
