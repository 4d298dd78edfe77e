steps:
  bill:
    each: orders.csv
    command: [echo, "{customer} owes {total}"]
    max_running: 4     # rows at a time
    max_attempts: 3    # for each row
