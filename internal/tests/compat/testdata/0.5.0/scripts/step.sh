#!/bin/sh
# Fails or skips itself if its args say so, and otherwise returns its inputs and the failure that it was inserted for.
read -r args
echo "log of $args" >&2
case $args in
'"dies"') exit 65 ;;
'"skips"') echo skip not needed >"$COPPICE_OUTCOME_FILE" && exit ;;
esac
inputs=$(cat "${COPPICE_INPUTS_FILE:-/dev/null}")
echo "{\"inputs\": ${inputs:-null}, \"failure\": \"$COPPICE_FAILED_TREE $COPPICE_FAILURE_REASON $COPPICE_FAILED_JOB\"}"
