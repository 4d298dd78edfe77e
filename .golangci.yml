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
    # Mistakes.
    - copyloopvar
    - durationcheck
    - errcheck
    - errorlint # match with errors.Is and errors.As, wrap with %w
    - govet
    - ineffassign
    - makezero
    - nilerr
    - noctx # whatever talks to a database or a network takes a context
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
    # Reading.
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
      check-type-assertions: false # a single-value assertion panics, which is its point
      exclude-functions:
        # A rollback after a commit reports that there is nothing to roll back.
        - (github.com/jackc/pgx/v5.Tx).Rollback
        # Output to a person's terminal: there is nobody left to tell.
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
        - G115 # integers on their way to SQL were held to documented limits before; the rule cannot see that
        - G404 # math/rand: jitter and load need no cryptography
    govet:
      enable-all: true
      disable:
        - fieldalignment # fields are in the order in which they read best
        - shadow # err in an inner scope is idiom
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
        - require-error # a test may go on after a wrong error, to show more
    thelper:
      tb:
        name: false # t, whatever runs the helper
  exclusions:
    warn-unused: false # an exception may be for code that comes and goes
    rules:
      # A test's constants are tables, and its helpers may ignore what they close.
      - path: _test\.go
        linters: [gosec, noctx, unparam]
      # Running PostgreSQL's programs on files and folders of its own is what it is for,
      # some of which another account must be able to read.
      - path: ^internal/pglocal/
        linters: [gosec]
        text: G204|G30[1246]
      # Running the peers' programs, and reading and writing files that somebody names, is what they are for.
      - path: ^bench/
        linters: [gosec]
        text: G204|G304
      # A statement that is put together from parts by a function cannot be a constant, and
      # nothing changes it.
      - path: ^store/
        linters: [gochecknoglobals]
        text: SQL is a global variable
      # An example shows how to do it on the terminal of whoever tries it.
      - path: ^examples/
        linters: [forbidigo]
        text: fmt\.Print
      # Its own tests and commands use it as a program would.
      - path: ^examples/
        linters: [depguard]
        text: nothing imports an example
      # "coppice demo" runs the example that people read, not a copy of it.
      - path: ^internal/cli/
        linters: [depguard]
        text: examples/sourcestats'.*nothing imports an example
      # A command is where the terminal begins.
      - path: ^cmd/
        linters: [forbidigo]
        text: fmt\.Print

issues:
  # Show everything at once.
  max-issues-per-linter: 0
  max-same-issues: 0
  uniq-by-line: false
