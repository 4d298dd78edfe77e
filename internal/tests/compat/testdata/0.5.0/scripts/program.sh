#!/bin/sh
# Does what its args say, and otherwise returns all that it was given.
set -eu
read -r args
case $args/$COPPICE_ATTEMPT/$COPPICE_FINALIZER in
'"fan out"/1/')
  cat >"$COPPICE_FAN_OUT_FILE" <<END
{"kind": "echo", "key": "a", "args": "text"}
{"kind": "echo", "key": "b", "args": "exit 65"}
{"kind": "echo", "key": "c", "args": "retry", "priority": 3, "max_attempts": 4, "tags": ["eu"], "meta": {"trace": "t"}}
END
  ;;
'"text"'/*) echo plain text && exit ;;
'"exit 65"'/*) echo no such file >&2 && exit 65 ;;
'"exit 3"'/*) exit 3 ;;
'"fatal"'/*) echo fatal bad input >"$COPPICE_OUTCOME_FILE" ;;
'"cancel"'/*) echo cancel not needed >"$COPPICE_OUTCOME_FILE" ;;
'"snooze"'/*) echo snooze 1h >"$COPPICE_OUTCOME_FILE" && echo 1/4 >"$COPPICE_PROGRESS_FILE" ;;
'"complete"'/*) echo complete >"$COPPICE_OUTCOME_FILE" && exit 1 ;;
'"retry"/1/')
  echo '{"progress": 0.5, "checkpoint": {"row": 5}}' >>"$COPPICE_PROGRESS_FILE"
  echo retry 10ms >"$COPPICE_OUTCOME_FILE"
  ;;
esac
cat <<END
{"id": $COPPICE_JOB_ID, "root": $COPPICE_ROOT_ID, "parent": ${COPPICE_PARENT_ID:-null}, "token": $COPPICE_FENCING_TOKEN,
 "created": "$COPPICE_CREATED_AT",
 "results": [$(paste -s -d , "${COPPICE_RESULTS_FILE:-/dev/null}")], "dead": [$(paste -s -d , "${COPPICE_DEAD_FILE:-/dev/null}")],
 "fixed": {"args": $args, "kind": "$COPPICE_KIND", "queue": "$COPPICE_QUEUE", "key": "$COPPICE_KEY", "priority": $COPPICE_PRIORITY,
  "attempt": $COPPICE_ATTEMPT, "max_attempts": $COPPICE_MAX_ATTEMPTS, "tags": $COPPICE_TAGS, "meta": $COPPICE_META,
  "checkpoint": ${COPPICE_CHECKPOINT:-null}, "finalizer": "$COPPICE_FINALIZER", "round": $COPPICE_ROUND,
  "children": ${COPPICE_CHILDREN:-null}, "schema": "$COPPICE_SCHEMA", "argument": "${1-}", "format": "${FORMAT-}",
  "passed": "${PGAPPNAME-}", "withheld": "${COPPICE_DATABASE_URL-}",
  "always_set": "${COPPICE_PARENT_ID+1}${COPPICE_CHECKPOINT+2}${COPPICE_CHILDREN+3}${COPPICE_RESULTS_FILE+4}${COPPICE_DEAD_FILE+5}"}}
END
