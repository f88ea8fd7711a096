# shellcheck shell=bash
# Runs commands against the cluster's Service. The other scripts are appended to this file.
# No value of the chart is ever part of a script: values arrive in variables and files.
set -u -o pipefail

say() { printf 'chart: %s\n' "$*" >&2; }

# Runs `gofka "$@"` as the user $ADMIN. Without that user, or without the CA certificate that
# verifies the nodes, it sends no credentials and uses the plaintext port.
remote() {
  local password=/etc/gofka/passwords/$ADMIN ca=/etc/gofka/ca/ca.pem
  if [[ -f $password && -f $ca ]]; then
    (umask 077 && printf '%s\n' security.protocol=SASL_SSL sasl.mechanism=SCRAM-SHA-512 \
      "ssl.ca.location=$ca" "sasl.username=$ADMIN" "sasl.password=$(< "$password")" \
      > /tmp/admin.properties) || return
    gofka "$@" -b "$SERVICE:9094" --command-config /tmp/admin.properties
  else
    gofka "$@" -b "$SERVICE:9092"
  fi
}

# Prints the IDs of all brokers and quorum members, including those that are down.
members() {
  remote cluster status --output tsv | cut -f 1 && remote voter list --output tsv | cut -f 1
}
