queues: {default: 4, images: 2}  # or a list of names
timeout: 5m                      # also: concurrency, grace, kill_after, lease
kinds:
  album:
    command: [python3, split.py]
    finalizer: [./summary.sh]    # by default, the command
  resize:
    command: [./resize.sh, --quality, 80]
    dir: images                  # by default, the file's directory
    env: {FORMAT: webp}
    pass_env: [PGHOST]
    secrets: [PGPASSWORD]
    fatal_codes: [2, 65]
    timeout: 30s                 # or none; a job's own timeout overrides it
    backoff: {base: 5s, factor: 2, cap: 10m, jitter: 0.1}
    circuit: {failures: 5, within: 1m, share: 0.5, cooldown: 30s, probes: 1}  # or true
