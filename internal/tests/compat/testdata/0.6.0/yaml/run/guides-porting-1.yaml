params: {mode: full}
steps:
  full:
    script: if [ "$mode" = full ]; then echo true; fi
  incremental:
    script: if [ "$mode" != full ]; then echo true; fi
  rebuild:
    if: full
    command: [./rebuild]
  update:
    if: incremental
    command: [./update]
  publish:
    after: [rebuild, update]
    command: [./publish]
