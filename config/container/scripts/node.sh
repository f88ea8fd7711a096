#!/bin/bash
# Functions that look at the node of this container, for the health check and apply.sh.

# Prints the process ID of the node. Fails if none runs. Commands such as `gofka consume` are not
# nodes.
node_process() {
    local process arguments
    for process in /proc/[0-9]*; do
        mapfile -d '' arguments 2> /dev/null < "$process/cmdline" || continue
        [[ /${arguments[0]:-} = */gofka ]] || continue
        if [[ ${arguments[1]:--} =~ ^(-|dev$)|[./] || -f $process/cwd/${arguments[1]} ]]; then
            echo "${process#/proc/}"
            return
        fi
    done
    return 1
}

# Prints an address at which commands reach the node with process ID $1 as its owner, and so need no
# credentials. On the host's network, the sockets of other nodes are listed too.
owner_address() {
    local sockets inode name
    sockets=$(find "/proc/$1/fd" -lname 'socket:*' -printf %l 2> /dev/null) || true
    # A process substitution could outlive this script, and the node reaps no orphans.
    while read -r _ _ _ _ _ _ inode name; do
        if [[ $sockets = *"[$inode]"* ]]; then
            name=${name#@gofka/}
            name=${name/#0.0.0.0:/127.0.0.1:}
            echo "${name/#\[::\]/127.0.0.1}"
            return
        fi
    done <<< "$(grep ' @gofka/' /proc/net/unix | sort --key 8)"
    return 1
}

# Prints the path of the state file called $1. The path changes when the container restarts, and is
# writable in a read-only container.
state_file() {
    local namespace status fields
    namespace=$(readlink /proc/self/ns/pid)
    status=$(< /proc/1/stat)
    read -ra fields <<< "${status##*) }"
    # This field is the time at which the process started.
    echo "/dev/shm/gofka-$1-${namespace//[^0-9]/}-${fields[19]}"
}

# Prints the files that are mounted for `gofka apply`, one on each line.
files_to_apply() {
    local file
    for file in /etc/gofka/apply.{yaml,yml,toml,json}; do
        if [ -e "$file" ] || [ -L "$file" ]; then
            echo "$file"
        fi
    done
}

# Replaces this process with the node, which gets the arguments in "$@". Starts apply.sh beside it
# if a file is mounted.
exec_node() {
    local file
    require_access /etc/gofka
    file=$(files_to_apply)
    if [ -n "$file" ]; then
        [[ $file != *$'\n'* ]] ||
            fail "only one file can be applied. Mount one of: ${file//$'\n'/ }"
        [ ! -d "$file" ] || fail "$file is a directory. Docker creates one if the source of a" \
            "mount does not exist, so check that path"
        [ -r "$file" ] || fail "user $(id -u) cannot read $file. Change its permissions"
        echo "the node is starting" > "$(state_file apply)" ||
            fail "$file can be applied only if /dev/shm is writable"
        /usr/libexec/gofka/apply.sh "$file" $$ "$@" &
    fi
    exec gofka "$@"
}
