kind: report
args: {month: 2026-01}
on_dead: fail
children:
  - &fetch {kind: fetch, key: eu, args: {region: eu}, queue: io, timeout: 5m}
  - {<<: *fetch, key: us, args: {region: us}}
