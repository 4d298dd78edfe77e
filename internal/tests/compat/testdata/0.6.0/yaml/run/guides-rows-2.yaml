steps:
  files:
    command: [find, ., -name, "*.csv"]
  count:
    each: files
    script: wc -l < "$1"
  total:
    after: [count]
    script: jq '.count | add' "$COPPICE_INPUTS_FILE"
