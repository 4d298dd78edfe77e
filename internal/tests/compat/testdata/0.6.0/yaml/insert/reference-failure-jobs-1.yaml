kind: report
children:
  - kind: extract
on_failure:
  kind: notify
  args: {channel: ops}
on_failure_when: [dead, stalled]
