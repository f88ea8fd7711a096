# shellcheck shell=bash
# Starts the node with this script's arguments. Node 0 also applies the users and apply.file.

readonly DATA=/var/lib/gofka/data
# /tmp lives as long as the pod, so these files survive a restart of the container.
readonly HAS_SERVED=/tmp/has-served IS_REMOVED=/tmp/is-removed

is_listening() { (: < /dev/tcp/127.0.0.1/9092) 2> /dev/null; }

# Returns 0 if the cluster of the data directory no longer has this node, and 2 if the cluster
# cannot be asked. Files of another cluster are left alone, because the node reports those itself.
is_removed() {
  local id status ids
  id=$(sed -n 's/^cluster\.id=//p' "$DATA/meta.properties") || return 2
  status=$(remote cluster status --output json) && ids=$(members) || return 2
  [[ -n $ids && $status == *"\"cluster\":\"$id\""* ]] && ! grep -qxF "$NODE" <<< "$ids"
}

# A decommissioned node cannot start from its retained volume. This ends the container in that
# case, so that its next start sets the old files aside.
restart_if_removed() {
  local has_warned=''
  while sleep 1 && ! is_listening; do
    is_removed 2> /tmp/refusal
    case $? in
      0)
        say "node $NODE was removed from the cluster; restarting to join it as an empty node"
        : > "$IS_REMOVED" && kill "$$"
        ;;
      1) return ;;
      *)
        [[ -n $has_warned ]] ||
          say "cannot check yet whether node $NODE is still in the cluster: $(< /tmp/refusal)"
        has_warned=yes
        sleep 4
        ;;
    esac
  done
}

flags=("--log.dir=$DATA")
if [[ -v ZONE ]]; then
  if [[ -z $ZONE ]]; then
    say "zones.enabled is true, but this pod has no label topology.kubernetes.io/zone." \
      "Kubernetes 1.35 and later copy it from the pod's machine. Label the machines and delete" \
      "this pod, or set zones.enabled to false"
    exit 1
  fi
  flags+=("--broker.rack=$ZONE")
fi
if [[ -v EXTERNAL_HOST ]]; then
  port=$((${EXTERNAL_PORT:?} + EXTERNAL_PORT_STEP * NODE))
  flags+=("--tls.advertised.addr=${EXTERNAL_HOST//'{node}'/$NODE}:$port")
fi

if [[ -e $IS_REMOVED ]]; then
  aside=/var/lib/gofka/removed-$(date -u +%Y%m%dT%H%M%S)
  rm "$IS_REMOVED" && mv --no-target-directory "$DATA" "$aside" || exit
  say "the files of the removed node $NODE are now in $aside, which you can delete"
fi

# A pod that has served is the one that was decommissioned. It must not join again while it awaits
# its deletion. The chart never removes node 0.
may_be_removed=''
if ((NODE > 0)) && [[ -e $DATA/meta.properties && ! -e $HAS_SERVED ]]; then may_be_removed=yes; fi

# Only a process in the node's own container is its owner, so this cannot be a sidecar.
{
  if [[ -n $may_be_removed ]]; then restart_if_removed; fi
  until is_listening; do sleep 0.5; done
  : > "$HAS_SERVED"
  if ((NODE == 0)); then
    update_users
    if [[ -v APPLY_POD ]]; then
      gofka apply-agent chart "--pod=$APPLY_POD" "--address=${APPLY_ADDRESS:?}" &
    fi
    while sleep 1; do update_users; done
  fi
} &
exec gofka "${flags[@]}" "$@"
