#!/bin/bash
# Creates the kernel and the disk of a Debian guest with a Docker engine, in the directory $1.
#
# The guest has no network. Its /opt/bases has stand-ins for the Containerfile's base images.
set -euo pipefail
from=$(dirname "$(realpath "$0")")
cd "$1"

debian() {
    mmdebstrap --quiet --dpkgopt='path-exclude=/usr/share/'{doc,man,locale}'/*' "$@"
}

packages=docker.io,docker-cli,docker-buildx,docker-compose,linux-image-cloud-amd64,tiny-initramfs
debian --variant=apt --include="$packages,mount,iproute2,kmod,procps,kcat,python3" trixie root
python3 -m pip install --quiet --target root/opt/python --python-version 3.13 \
    --only-binary :all: --requirement "$from/requirements.txt"
chroot root python3 -m compileall -q /opt/python
install --mode 755 "$from/init.sh" root/init.sh

mkdir root/opt/bases
# It has no package sources, so apt-get succeeds only for the packages that are listed here.
# shellcheck disable=SC2016
debian --variant=apt --include=ca-certificates,netcat-openbsd \
    --customize-hook=': > "$1/etc/apt/sources.list"' bookworm root/opt/bases/debian.tar
debian --variant=extract --include=libc6,libgcc-s1,libssl3,zlib1g bookworm \
    root/opt/bases/distroless.tar

mv root/boot/vmlinuz-* kernel
mkfs.ext4 -q -d root disk 8G
rm -r --one-file-system root
