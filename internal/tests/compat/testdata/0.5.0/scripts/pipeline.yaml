# Every key of a step, except for wait_for. Each program notes in $OUT/ran that it has run.
concurrency: 1
steps:
  list:
    command: [sh, -c, 'echo list >> "$OUT/ran"; echo a/x.txt; echo a/y.txt']
    timeout: 1m
  copy:
    each: list
    command: [sh, -c, 'echo $1 >> "$OUT/ran"; [ $1 = x ] || [ -e "$OUT/fixed" ] || exit 3', sh, "{/.}"]
    max_attempts: 2
    fatal_codes: [3]
    backoff: {base: 10ms}
  orders:
    each: {file: orders.csv, header_row: 1}
    command: [echo, "{id}"]
    finalizer: [sh, -c, 'grep -c result "$COPPICE_RESULTS_FILE"']
    dir: .
  report:
    after: [copy]
    each: [-v]
    allow_options: true
    env: {TITLE: ran}
    pass_env: [PGAPPNAME]
    command: [sh, -c, 'echo $TITLE $PGAPPNAME $1 $(sort "$OUT/ran")', sh, "{}"]
on_failure:
  command: [sh, -c, 'echo on_failure >> "$OUT/ran"']
