# shellcheck shell=bash
# Keeps the cluster's users as the chart's values and their Secrets say. Kubernetes updates the
# mounted files while the pod runs.

# Has a line with the name of each user, and a line for each ACL: the user, the operation and the
# flag of the resource, separated by tabs.
readonly WANTED=/etc/gofka/chart/users
readonly PASSWORDS=/etc/gofka/passwords
# Has a file for each user that the chart manages, with a keyed digest of the password.
readonly APPLIED=/var/lib/gofka/chart-users

# The command uses the owner's Unix socket beside this address, and not TCP.
owner() { gofka "$@" -b 127.0.0.1:9092 --output tsv; }
has_line() { grep -qxF -e "$2" <<< "$1"; }

# Sets the password of the user $1, where $2 lists the existing users. Setting the same password
# again would disconnect the user.
set_password() {
  local action=add digest output
  if [[ ! -f $PASSWORDS/$1 ]]; then
    say "user $1 has no password: create the Secret and the key in users.$1.passwordSecret"
    return 1
  fi
  digest=$(cat - "$PASSWORDS/$1" <<< "$GOFKA_CLUSTER_SECRET $1" | sha256sum) || return
  if has_line "$2" "$1"; then
    [[ -e $APPLIED/$1 && $(< "$APPLIED/$1") == "$digest" ]] && return
    action=passwd
  fi
  # The file comes first, so that the chart still knows its user after a crash in between.
  : > "$APPLIED/$1" || return
  if ! output=$(owner user "$action" "$1" --password-file "$PASSWORDS/$1" 2>&1 > /dev/null); then
    say "cannot set the password of user $1: $output"
    return 1
  fi
  echo "$digest" > "$APPLIED/$1" && say "set the password of user $1"
}

# Prints the Allow ACLs of the user $1 in the format of $WANTED, except those for a single host.
acls_of() {
  local permission operation type name pattern host flag
  owner acl list "--principal=$1" |
    while IFS=$'\t' read -r _ permission operation type name pattern host; do
      [[ $permission == Allow && $host == '*' ]] || continue
      [[ $pattern == Prefixed ]] && name+='*'
      case $type in
        Topic | Group) flag=--${type,}=$name ;;
        TransactionalId) flag=--transactional-id=$name ;;
        Cluster) flag=--cluster ;;
        *) continue ;;
      esac
      printf '%s\t%s\t%s\n' "$1" "$operation" "$flag"
    done
}

# Gives the user $1 exactly its ACLs among the lines of $2.
set_acls() {
  local present user operation flag
  present=$(acls_of "$1") || return
  while IFS=$'\t' read -r user operation flag; do
    if [[ -z $flag ]] || has_line "$2" "$user"$'\t'"$operation"$'\t'"$flag"; then continue; fi
    owner acl remove "--principal=$1" "--operation=$operation" '--host=*' "$flag" --yes \
      > /dev/null || return
    say "removed an ACL of user $1 that is not in the values: $operation $flag"
  done <<< "$present"
  while IFS=$'\t' read -r user operation flag; do
    [[ $user == "$1" && -n $flag ]] || continue
    has_line "$present" "$user"$'\t'"$operation"$'\t'"$flag" ||
      owner acl add "$1" "--allow=$operation" "$flag" > /dev/null || return
  done <<< "$2"
}

# One user's problem does not hold up the other users.
apply_users() {
  local wanted existing user file failed=0
  wanted=$(< "$WANTED") && mkdir -p "$APPLIED" || return
  existing=$(owner user list | cut -f 1) || return
  while IFS= read -r user; do
    [[ -n $user && $user != *$'\t'* ]] || continue
    set_password "$user" "$existing" || failed=1
    if [[ -e $APPLIED/$user ]]; then set_acls "$user" "$wanted" || failed=1; fi
  done <<< "$wanted"
  for file in "$APPLIED"/*; do
    user=${file##*/}
    if has_line "$wanted" "$user"; then continue; fi
    if ! has_line "$existing" "$user" || owner user remove "$user" --yes > /dev/null; then
      rm "$file" && say "removed user $user, which is no longer in the values"
    else
      failed=1
    fi
  done
  return "$failed"
}

users_tried='' users_retry_at=''

# Applies the files if they have changed, or if the last attempt failed at least 10 s ago.
update_users() {
  local seen
  shopt -s nullglob
  seen=$(sha256sum "$WANTED" "$PASSWORDS"/*)
  if [[ $seen != "$users_tried" || (-n $users_retry_at && $SECONDS -ge $users_retry_at) ]]; then
    users_tried=$seen users_retry_at=''
    if apply_users; then say "the users match the values"; else users_retry_at=$((SECONDS + 10)); fi
  fi
}
