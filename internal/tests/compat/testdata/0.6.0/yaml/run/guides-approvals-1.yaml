steps:
  approve:
    wait_for: {name: approve, timeout: 48h}
  publish:
    after: [approve]
    command: [echo, published]
