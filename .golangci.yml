# Each linter is here for a reason, and each exception states its own.
version: "2"

run:
  timeout: 10m

formatters:
  enable:
    - gofumpt
    - goimports
  settings:
    goimports:
      local-prefixes: [github.com/coppicehq/coppice]

linters:
  default: none
  enable:
    # Correctness.
    - copyloopvar
    - durationcheck
    - errcheck
    - errorlint # match with errors.Is and errors.As, wrap with %w
    - govet
    - ineffassign
    - makezero
    - nilerr
    - noctx # database and network calls take a context
    - rowserrcheck
    - sqlclosecheck
    - staticcheck
    - unparam
    - unused
    - usestdlibvars
    - wastedassign
    # Safety.
    - gosec
    # Design.
    - containedctx # contexts are arguments, never fields
    - depguard
    - gochecknoglobals
    - gochecknoinits
    - forbidigo
    # Readability.
    - godot
    - misspell
    - nolintlint
    - predeclared
    - revive
    - unconvert
    - usetesting
    - testifylint
    - tparallel
    - thelper
    - whitespace
  settings:
    depguard:
      # Imports point one way: tree <- store <- engine, dlq, reaper <- cmd. Test files
      # may import the packages above their own.
      rules:
        tree:
          files: ["**/tree/*.go", "!$test"]
          deny:
            - pkg: github.com/coppicehq/coppice
              desc: tree is the vocabulary and imports nothing of ours
            - pkg: github.com/jackc
              desc: tree does no I/O
            - pkg: database/sql
              desc: tree does no I/O
        migrations:
          files: ["**/migrations/*.go", "!$test"]
          list-mode: lax
          allow: # these import no other package of this module
            - github.com/coppicehq/coppice/internal/util/backoff
            - github.com/coppicehq/coppice/internal/util/shell
          deny:
            - pkg: github.com/coppicehq/coppice
              desc: migrations is usable alone
        store:
          files: ["**/store/*.go", "**/internal/store/**", "!$test"]
          deny:
            - pkg: github.com/coppicehq/coppice/engine
              desc: store is below engine
            - pkg: github.com/coppicehq/coppice/dlq
              desc: store is below dlq
            - pkg: github.com/coppicehq/coppice/reaper
              desc: store is below reaper
        # Each package under internal/store may import only those that its rule lists, all of which come before it.
        # Package integrity checks all the protocols, and may import any of them.
        store-pgdb:
          files: ["**/internal/store/pgdb/*.go", "!$test"]
          deny: &layers
            - pkg: github.com/coppicehq/coppice/internal/store
              desc: imports point one way; see docs/internals.md
            - pkg: github.com/coppicehq/coppice/store
              desc: the public API is above the protocols
        store-jobsql:
          files: ["**/internal/store/jobsql/*.go", "!$test"]
          list-mode: lax
          allow:
            - github.com/coppicehq/coppice/internal/store/pgdb
          deny: *layers
        store-notify:
          files: ["**/internal/store/notify/*.go", "!$test"]
          list-mode: lax
          allow:
            - github.com/coppicehq/coppice/internal/store/pgdb
          deny: *layers
        store-queues-overlap:
          files: ["**/internal/store/overlap/*.go", "**/internal/store/queues/*.go", "!$test"]
          list-mode: lax
          allow:
            - github.com/coppicehq/coppice/internal/store/pgdb
            - github.com/coppicehq/coppice/internal/store/jobsql
            - github.com/coppicehq/coppice/internal/store/notify
          deny: *layers
        store-claim:
          files: ["**/internal/store/claim/*.go", "!$test"]
          list-mode: lax
          allow:
            - github.com/coppicehq/coppice/internal/store/pgdb
            - github.com/coppicehq/coppice/internal/store/jobsql
            - github.com/coppicehq/coppice/internal/store/notify
            - github.com/coppicehq/coppice/internal/store/queues
          deny: *layers
        store-settle:
          files: ["**/internal/store/settle/*.go", "!$test"]
          list-mode: lax
          allow:
            - github.com/coppicehq/coppice/internal/store/pgdb
            - github.com/coppicehq/coppice/internal/store/jobsql
            - github.com/coppicehq/coppice/internal/store/claim
          deny: *layers
        store-control:
          files: ["**/internal/store/control/*.go", "!$test"]
          list-mode: lax
          allow:
            - github.com/coppicehq/coppice/internal/store/pgdb
            - github.com/coppicehq/coppice/internal/store/jobsql
            - github.com/coppicehq/coppice/internal/store/notify
            - github.com/coppicehq/coppice/internal/store/settle
          deny: *layers
        store-attempt:
          files: ["**/internal/store/attempt/*.go", "!$test"]
          list-mode: lax
          allow:
            - github.com/coppicehq/coppice/internal/store/pgdb
            - github.com/coppicehq/coppice/internal/store/jobsql
            - github.com/coppicehq/coppice/internal/store/control
          deny: *layers
        store-signals:
          files: ["**/internal/store/signals/*.go", "!$test"]
          list-mode: lax
          allow:
            - github.com/coppicehq/coppice/internal/store/pgdb
            - github.com/coppicehq/coppice/internal/store/jobsql
            - github.com/coppicehq/coppice/internal/store/settle
            - github.com/coppicehq/coppice/internal/store/control
          deny: *layers
        store-enqueue:
          files: ["**/internal/store/enqueue/*.go", "!$test"]
          list-mode: lax
          allow:
            - github.com/coppicehq/coppice/internal/store/pgdb
            - github.com/coppicehq/coppice/internal/store/jobsql
            - github.com/coppicehq/coppice/internal/store/claim
            - github.com/coppicehq/coppice/internal/store/settle
            - github.com/coppicehq/coppice/internal/store/control
            - github.com/coppicehq/coppice/internal/store/signals
          deny: *layers
        store-lease:
          files: ["**/internal/store/lease/*.go", "!$test"]
          list-mode: lax
          allow:
            - github.com/coppicehq/coppice/internal/store/pgdb
            - github.com/coppicehq/coppice/internal/store/jobsql
            - github.com/coppicehq/coppice/internal/store/notify
            - github.com/coppicehq/coppice/internal/store/queues
            - github.com/coppicehq/coppice/internal/store/settle
            - github.com/coppicehq/coppice/internal/store/control
          deny: *layers
        store-retention:
          files: ["**/internal/store/retention/*.go", "!$test"]
          list-mode: lax
          allow:
            - github.com/coppicehq/coppice/internal/store/pgdb
            - github.com/coppicehq/coppice/internal/store/jobsql
            - github.com/coppicehq/coppice/internal/store/queues
          deny: *layers
        store-deadletter:
          files: ["**/internal/store/deadletter/*.go", "!$test"]
          list-mode: lax
          allow:
            - github.com/coppicehq/coppice/internal/store/pgdb
            - github.com/coppicehq/coppice/internal/store/jobsql
            - github.com/coppicehq/coppice/internal/store/notify
            - github.com/coppicehq/coppice/internal/store/queues
            - github.com/coppicehq/coppice/internal/store/settle
            - github.com/coppicehq/coppice/internal/store/control
            - github.com/coppicehq/coppice/internal/store/signals
            - github.com/coppicehq/coppice/internal/store/overlap
          deny: *layers
        store-browse:
          files: ["**/internal/store/browse/*.go", "!$test"]
          list-mode: lax
          allow:
            - github.com/coppicehq/coppice/internal/store/pgdb
            - github.com/coppicehq/coppice/internal/store/jobsql
            - github.com/coppicehq/coppice/internal/store/control
          deny: *layers
        store-stats:
          files: ["**/internal/store/stats/*.go", "!$test"]
          list-mode: lax
          allow:
            - github.com/coppicehq/coppice/internal/store/pgdb
            - github.com/coppicehq/coppice/internal/store/jobsql
            - github.com/coppicehq/coppice/internal/store/claim
            - github.com/coppicehq/coppice/internal/store/settle
          deny: *layers
        store-lookup:
          files: ["**/internal/store/lookup/*.go", "!$test"]
          list-mode: lax
          allow:
            - github.com/coppicehq/coppice/internal/store/pgdb
            - github.com/coppicehq/coppice/internal/store/jobsql
            - github.com/coppicehq/coppice/internal/store/deadletter
          deny: *layers
        store-summary:
          files: ["**/internal/store/summary/*.go", "!$test"]
          list-mode: lax
          allow:
            - github.com/coppicehq/coppice/internal/store/pgdb
            - github.com/coppicehq/coppice/internal/store/jobsql
            - github.com/coppicehq/coppice/internal/store/deadletter
            - github.com/coppicehq/coppice/internal/store/signals
          deny: *layers
        store-gauges:
          files: ["**/internal/store/gauges/*.go", "!$test"]
          list-mode: lax
          allow:
            - github.com/coppicehq/coppice/internal/store/pgdb
            - github.com/coppicehq/coppice/internal/store/jobsql
            - github.com/coppicehq/coppice/internal/store/lease
            - github.com/coppicehq/coppice/internal/store/schedule
            - github.com/coppicehq/coppice/internal/store/summary
          deny: *layers
        store-credentials:
          files: ["**/internal/store/credentials/*.go", "!$test"]
          list-mode: lax
          allow:
            - github.com/coppicehq/coppice/internal/store/pgdb
            - github.com/coppicehq/coppice/internal/store/jobsql
          deny: *layers
        store-schedule:
          files: ["**/internal/store/schedule/*.go", "!$test"]
          list-mode: lax
          allow:
            - github.com/coppicehq/coppice/internal/store/pgdb
            - github.com/coppicehq/coppice/internal/store/jobsql
            - github.com/coppicehq/coppice/internal/store/control
            - github.com/coppicehq/coppice/internal/store/overlap
          deny: *layers
        store-rekey-impact:
          files: ["**/internal/store/rekey/*.go", "**/internal/store/impact/*.go", "**/internal/store/backlog/*.go", "!$test"]
          list-mode: lax
          allow:
            - github.com/coppicehq/coppice/internal/store/pgdb
            - github.com/coppicehq/coppice/internal/store/jobsql
            - github.com/coppicehq/coppice/internal/store/signals
          deny: *layers
        store-failure-remote:
          files: ["**/internal/store/failure/*.go", "**/internal/store/remote/*.go", "!$test"]
          list-mode: lax
          allow:
            - github.com/coppicehq/coppice/internal/store/pgdb
            - github.com/coppicehq/coppice/internal/store/jobsql
            - github.com/coppicehq/coppice/internal/store/claim
            - github.com/coppicehq/coppice/internal/store/settle
            - github.com/coppicehq/coppice/internal/store/enqueue
            - github.com/coppicehq/coppice/internal/store/lease
          deny: *layers
        store-standalone:
          files: ["**/internal/store/changes/*.go", "**/internal/store/idempotency/*.go", "!$test"]
          list-mode: lax
          allow:
            - github.com/coppicehq/coppice/internal/store/pgdb
          deny: *layers
        below-admin:
          files: ["$all", "!**/admin/**", "!**/internal/cli/**", "!**/cmd/**", "!**/bench/**", "!$test"]
          deny:
            - pkg: github.com/coppicehq/coppice/admin
              desc: admin is above the library
            - pkg: github.com/danielgtaylor/huma
              desc: only programs that serve the API link huma
        admin:
          files: ["**/admin/**", "!$test"]
          list-mode: lax
          allow:
            - github.com/coppicehq/coppice/engine/schedule
          deny:
            - pkg: github.com/coppicehq/coppice/internal/cli
              desc: admin is below the command line
            - pkg: github.com/coppicehq/coppice/engine
              desc: the API runs no jobs
        admin-console:
          files: ["**/admin/console/*.go", "!$test"]
          deny:
            - pkg: github.com/coppicehq/coppice/store
              desc: the console uses only the HTTP API
            - pkg: github.com/coppicehq/coppice/internal/store
              desc: the console uses only the HTTP API
        engine:
          files: ["**/engine/*.go", "**/engine/internal/**", "!$test"]
          deny:
            - pkg: github.com/coppicehq/coppice/dlq
              desc: engine, dlq and reaper do not know each other
            - pkg: github.com/coppicehq/coppice/reaper
              desc: engine, dlq and reaper do not know each other
            - pkg: github.com/coppicehq/coppice/migrations
              desc: store knows the schema's version
        dlq:
          files: ["**/dlq/*.go", "!$test"]
          deny:
            - pkg: github.com/coppicehq/coppice/engine
              desc: engine, dlq and reaper do not know each other
            - pkg: github.com/coppicehq/coppice/reaper
              desc: engine, dlq and reaper do not know each other
            - pkg: github.com/coppicehq/coppice/migrations
              desc: store knows the schema's version
        reaper:
          files: ["**/reaper/*.go", "!$test"]
          deny:
            - pkg: github.com/coppicehq/coppice/engine
              desc: engine, dlq and reaper do not know each other
            - pkg: github.com/coppicehq/coppice/dlq
              desc: engine, dlq and reaper do not know each other
            - pkg: github.com/coppicehq/coppice/migrations
              desc: store knows the schema's version
        commands:
          files: ["!**/cmd/**"]
          deny:
            - pkg: github.com/coppicehq/coppice/cmd
              desc: nothing imports a command
        everywhere:
          files: ["$all"]
          deny:
            - pkg: github.com/coppicehq/coppice/examples
              desc: nothing imports an example
            - pkg: math/rand$
              desc: math/rand/v2
            - pkg: github.com/pkg/errors
              desc: errors and fmt
    errcheck:
      check-type-assertions: false # a single-value assertion is meant to panic
      exclude-functions:
        # A rollback after a commit reports that there is nothing to roll back.
        - (github.com/jackc/pgx/v5.Tx).Rollback
        # A failed write to the terminal cannot be reported.
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^fmt\.Print(|f|ln)$
          msg: write to the writer that was passed in
        - pattern: ^time\.Sleep$
          msg: wait on a signal, a timer or the context
        - pattern: ^slog\.(Debug|Info|Warn|Error|Log)(Context)?$
          msg: use the logger that was passed in
    godot:
      scope: declarations
    gosec:
      config:
        global:
          nosec: true # ignore #nosec comments: exceptions use nolint, which requires a reason
      excludes:
        - G104 # unchecked errors: errcheck does it better
        - G115 # integers passed to SQL are validated earlier, which the rule cannot see
        - G404 # math/rand: jitter and load need no cryptography
    govet:
      enable-all: true
      disable:
        - fieldalignment # fields are ordered for readability
        - shadow # err in an inner scope is idiomatic
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: blank-imports
        - name: context-as-argument
        - name: context-keys-type
        - name: dot-imports
        - name: error-naming
        - name: error-return
        - name: error-strings
        - name: errorf
        - name: exported
          arguments: [checkPrivateReceivers, sayRepetitiveInsteadOfStutters]
        - name: increment-decrement
        - name: indent-error-flow
        - name: package-comments
        - name: range
        - name: receiver-naming
        - name: redefines-builtin-id
        - name: superfluous-else
        - name: time-naming
        - name: unexported-return
        - name: unreachable-code
        - name: var-declaration
        - name: var-naming
    staticcheck:
      checks: ["all", "-ST1000"] # ST1000 is revive's package-comments
    testifylint:
      disable:
        - require-error # a test may continue after a wrong error, to report more
    thelper:
      tb:
        name: false # the parameter is t even for a testing.TB
  exclusions:
    warn-unused: false # an exception may match no code at present
    rules:
      # Tests use fixed inputs, and their helpers may ignore contexts and parameters.
      - path: _test\.go
        linters: [gosec, noctx, unparam]
      # The test kit's tests pass it a testing.TB that records failures. Those functions are tests, not helpers.
      - path: ^engine/enginetest/.*_test\.go
        linters: [thelper]
      # pglocal runs PostgreSQL's programs and creates files, some of which another account must read.
      - path: ^internal/pglocal/
        linters: [gosec]
        text: G204|G30[1246]
      # The harness runs the peers' programs, and reads and writes files that the user names.
      - path: ^bench/
        linters: [gosec]
        text: G204|G304
      # A statement that a function assembles cannot be a constant, but is never modified.
      - path: ^(internal/)?store/
        linters: [gochecknoglobals]
        text: (SQL|Columns|Expr) is a global variable
      # Tests drive the protocols through their released forwarders, and so test those too.
      - path: _test\.go|^internal/testutil/storetest/
        linters: [staticcheck]
        text: SA1019.*coppicehq/coppice/
      # Kinds of args are one-line methods of unexported types.
      - path: ^internal/demo/incident/
        linters: [revive]
        text: exported method \w+\.Kind should
      # Deprecated aliases share one comment.
      - path: ^store/deprecated\.go
        linters: [revive]
        text: comment on exported type
      # These are statements about rate tokens and reaper passes, not credentials.
      - path: ^internal/store/
        linters: [gosec]
        text: G101
      # Examples print to the terminal.
      - path: ^examples/
        linters: [forbidigo]
        text: fmt\.Print
      # An example's own tests and command import it.
      - path: ^examples/
        linters: [depguard]
        text: nothing imports an example
      # "coppice demo" runs the example that people read, not a copy of it.
      - path: ^internal/cli/
        linters: [depguard]
        text: examples/sourcestats'.*nothing imports an example
      # Commands print to the terminal.
      - path: ^cmd/
        linters: [forbidigo]
        text: fmt\.Print

issues:
  # Report all issues.
  max-issues-per-linter: 0
  max-same-issues: 0
  uniq-by-line: false
