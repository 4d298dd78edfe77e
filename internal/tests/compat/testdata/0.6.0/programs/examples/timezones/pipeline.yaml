steps:
  count:
    each: zones.csv                  # a job for each row
    command: [python3, zones.py]
    finalizer: [python3, zones.py]   # adds up their results
  report:
    after: [count]
    command: [python3, report.py]
