# shellcheck shell=bash
# Waits until apply.sh in node 0 has a result for this release's file, and fails if that failed.

say "waiting for node 0 to apply apply.file. Its progress is in: $LOGS_COMMAND"
while true; do
  # A sidecar may hold a connection back until the client has sent something.
  case $(nc -w 5 "$FIRST_NODE" 8082 <<< "$DIGEST") in
    "$DIGEST applied")
      say "the cluster matches apply.file"
      exit 0
      ;;
    "$DIGEST failed")
      say "node 0 cannot apply apply.file. For the reason, run: $LOGS_COMMAND"
      exit 1
      ;;
  esac
  sleep 1
done
