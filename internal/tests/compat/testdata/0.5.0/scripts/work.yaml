# Every key of the configuration file.
queues: {default: 2}
concurrency: 2
timeout: 5m
grace: 10s
kill_after: 5s
lease: 1m
kinds:
  echo:
    command: [sh, program.sh, command]
    finalizer: [sh, program.sh, finalizer]
    dir: .
    env: {FORMAT: webp}
    pass_env: [PGAPPNAME]
    fatal_codes: [3, 65]
    timeout: none
    backoff: {base: 10ms, factor: 2, cap: 1s, jitter: 0.1}
    circuit: {failures: 50, within: 1m, share: 0.5, cooldown: 30s, probes: 1}
  hook:
    webhook:
      url: {env: WEBHOOK}
      secret: {env: SECRET}
      headers: {X-App: {file: header.txt}}
      allow_http: true
    backoff: {base: 10ms}
    circuit: false
  paged:
    webhook:
      url: {env: WEBHOOK}
      secret: [{env: SECRET}]
      headers: {X-App: text}
      max_results_bytes: 1024
      paged: true
