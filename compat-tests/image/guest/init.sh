#!/bin/sh
# The guest's first process. The second disk is a tar file with the job to run.
export PATH=/usr/sbin:/usr/bin HOME=/root NO_COLOR=1 PYTHONPATH=/opt/python
(
    set -e
    mountpoint --quiet /proc || mount -t proc none /proc
    mountpoint --quiet /sys || mount -t sysfs none /sys
    mountpoint --quiet /dev || mount -t devtmpfs none /dev
    mkdir -p /dev/pts /dev/shm /job
    mount -t devpts none /dev/pts
    mount -t tmpfs none /run
    mount -t cgroup2 none /sys/fs/cgroup
    modprobe --all overlay virtio_pci virtio_blk
    tar --extract --file /dev/vda --directory /job
    sh -e /job/run.sh
)
echo "The job has ended with status $?."
echo b > /proc/sysrq-trigger
