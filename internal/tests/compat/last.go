package compat

// The last release, whose programs and tests run against the current code.
const (
	LastVersion = "0.5.0"
	LastCommit  = "98dec728"
)
