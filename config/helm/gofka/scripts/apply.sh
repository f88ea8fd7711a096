# shellcheck shell=bash
# Runs `gofka apply` in node 0, whose owner needs no credentials, and gives the hook the result.

# The first line has the digest of the pod that the file is meant for, the number of nodes and the
# flags. They share one file with apply.file, so that new text never runs with old flags.
readonly REQUEST=/etc/gofka/chart/apply
readonly RESULT=/tmp/apply.result

# The port has no authentication, so the result is only a digest and one word.
serve_result() {
  while true; do
    timeout 10 nc -l -N -n "$APPLY_ADDRESS" 8082 < "$RESULT" > /dev/null || sleep 1
  done
}

# A topic that is created before the other nodes have joined could not use them.
has_nodes() {
  (($(owner cluster status 2> /dev/null | grep -c 'in service') >= $1))
}

report_wait() {
  [[ $awaited == "$1" ]] || say "apply.file waits until $1"
  awaited=$1
}

# Applies the request $1 with the flags that follow. A change of leader may cost an attempt.
apply_request() {
  local attempt output
  tail -n +2 <<< "$1" > /tmp/apply.file || return
  for attempt in 1 2 3; do
    if output=$(owner apply /tmp/apply.file --yes "${@:2}" 2>&1); then
      say "the cluster matches apply.file${output:+$'\n'}$output"
      return
    fi
    if ((attempt < 3)); then sleep 2; fi
  done
  output=${output//--allow-data-loss/apply.allowDataLoss}
  say "cannot apply apply.file:"$'\n'"${output//--remove-permissions/apply.removePermissions}"
  return 1
}

# Applies the file at the start, after a change to it or its Secrets, and 30 s after a failure.
keep_applied() {
  local request header digest seen outcome applied='' tried='' awaited='' retry_at=''
  shopt -s nullglob
  : > "$RESULT"
  serve_result &
  while sleep 1; do
    [[ -e $REQUEST && -e $HAS_TRIED_USERS ]] || continue
    request=$(< "$REQUEST") || continue
    read -r -a header <<< "$request"
    digest=$(printf %s "$request" | sha256sum | cut -d ' ' -f 1)
    seen=$(sha256sum - /etc/gofka/secrets/*/* <<< "$digest")
    [[ $seen != "$tried" || (-n $retry_at && $SECONDS -ge $retry_at) ]] || continue
    if [[ ${header[0]} != "$APPLY_POD" ]]; then
      report_wait "this pod is replaced by one with the new values"
      continue
    elif [[ $digest != "$applied" ]] && ! has_nodes "${header[1]}"; then
      report_wait "${header[1]} nodes are in service"
      continue
    fi
    tried=$seen awaited=''
    if apply_request "$request" "${header[@]:2}"; then
      outcome=applied applied=$digest retry_at=''
    else
      outcome=failed retry_at=$((SECONDS + 30))
    fi
    echo "$digest $outcome" > "$RESULT"
  done
}
