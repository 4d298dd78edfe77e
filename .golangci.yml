# Each linter is here for a reason, and each exception states its own.
version: "2"

run:
  timeout: 0s # none: .ci/run runs the linters beside the tests

formatters:
  enable:
    - gofumpt
    - gci # unlike goimports, it starts no go command for each file, which is slow and times out on a busy machine
  settings:
    gci:
      sections: [standard, default, prefix(github.com/coppicehq/coppice)]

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
      # The project's own layers are in internal/tests/repocheck/layers_test.go.
      rules:
        everywhere:
          deny:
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
        - pattern: ^slog\.(Debug|Info|Warn|Error|Log)(Context)?$
          msg: use the logger that was passed in
        - pattern: ^testing\.Short$
          msg: use testspeed.Short, or .ci/run never runs the test's full form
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
      # The linter allows regexp.MustCompile, and these variables are no more mutable.
      - source: = sync\.OnceValue\(func\(\) \*regexp\.Regexp
        linters: [gochecknoglobals]
      # Kinds of args are one-line methods of unexported types.
      - path: ^internal/demo/incident/
        linters: [revive]
        text: exported method \w+\.Kind should
      # These are statements about rate tokens and reaper passes, not credentials.
      - path: ^internal/store/
        linters: [gosec]
        text: G101
      # testspeed wraps testing.Short, and .ci/run runs the other packages whole.
      - path: ^(internal/testutil/testspeed|internal/tests/chaos|bench|admin/console/web)/
        linters: [forbidigo]
        text: testing\.Short
      # Examples print to the terminal.
      - path: ^examples/
        linters: [forbidigo]
        text: fmt\.Print
      # Commands print to the terminal.
      - path: ^cmd/coppice/[^/]*\.go
        linters: [forbidigo]
        text: fmt\.Print

issues:
  # Report all issues.
  max-issues-per-linter: 0
  max-same-issues: 0
  uniq-by-line: false
