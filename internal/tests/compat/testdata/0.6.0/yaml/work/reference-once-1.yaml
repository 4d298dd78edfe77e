name: payouts
schedule: "0 6 * * *"
params:
  day: {date: -1d}
steps:
  sum:
    command: [./sum, "{day}"]
  pay:
    command: [./pay, "{day}"]
    after: [sum]
    once: true
  report:
    command: [./report, "{day}"]
    after: [pay]
