#!/bin/bash
# Adds the scripts and directories of the image to the file system at $1, which is / in the
# Containerfile. Compose files and Testcontainers use the paths of Apache's, Confluent's and
# Bitnami's images.
set -euo pipefail
from=$(dirname "$(realpath "$0")")
cd "$1"
own=/usr/libexec/gofka

install -D --mode 755 --target-directory ".$own" "$from"/*.sh
rm ".$own/install.sh"

# Dash would drop variables with a hyphen in their name, such as a listener's security settings.
ln -sf bash usr/bin/sh

# The user of Apache's and Confluent's images. It is also in group 0, which Docker gave user 1000 in
# earlier images, where that user had no name.
if ! grep -q ^appuser: etc/passwd; then
    groupadd --prefix "$PWD" --non-unique --gid 1000 appuser
    useradd --prefix "$PWD" --no-log-init --non-unique --uid 1000 --gid appuser --groups root \
        --no-create-home --shell /bin/bash appuser
fi

# What those images let their user write. That user may be 65532 here, 1000, 1001 or any other.
install -d --mode 777 --owner 1000 --group 1000 home/appuser
install -d --mode 777 --owner 65532 --group 65532 var/lib/gofka \
    etc/kafka{,/docker,/kraft,/secrets} etc/confluent/docker mnt/shared/config usr/logs \
    var/lib/kafka{,/data} var/log/{confluent,kafka} tmp/{kafka-logs,kraft-combined-logs} \
    opt/kafka{,/config,/config/kraft} bitnami/kafka{,/config,/data} \
    opt/bitnami{,/kafka,/kafka/config,/kafka/logs,/kafka/tmp}
install -d etc/gofka opt/kafka/bin opt/bitnami/kafka/bin opt/bitnami/scripts/kafka

# Start scripts edit these five, so every user may write them.
script() {
    printf '%s\n' '#!/bin/bash' "${@:2}" > "etc/confluent/docker/$1"
    chmod 777 "etc/confluent/docker/$1"
}
script bash-config 'set -e'
script configure '. /etc/confluent/docker/bash-config'
script ensure '. /etc/confluent/docker/bash-config'
script launch "exec $own/launch.sh"
script run '. /etc/confluent/docker/bash-config' /etc/confluent/docker/{configure,ensure} \
    'exec /etc/confluent/docker/launch'

ln -sf $own/launch.sh etc/kafka/docker/run
ln -sf $own/launch.sh opt/bitnami/scripts/kafka/run.sh
ln -sf $own/entrypoint.sh opt/bitnami/scripts/kafka/entrypoint.sh
ln -sf $own/kafka-tool.sh usr/bin/cub
for tool in acls broker-api-versions cluster configs console-consumer console-producer \
    consumer-groups features get-offsets leader-election log-dirs metadata-quorum \
    {consumer,producer}-perf-test run-class reassign-partitions \
    server-start storage topics transactions; do
    for link in "usr/bin/kafka-$tool" {usr,opt/kafka,opt/bitnami/kafka}"/bin/kafka-$tool.sh"; do
        ln -sf $own/kafka-tool.sh "$link"
    done
done
