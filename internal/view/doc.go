// Package view defines the JSON shapes that "coppice --json" prints, and builds them from library values, so that
// every front end can answer with the same shapes.
//
// Field names and types are released behavior, which internal/compat checks: add fields, but do not rename or remove
// them. Durations are in seconds.
//
// The package does no I/O and knows nothing of flags or terminals. Shapes that contain text written for the terminal,
// such as [Explanation] and [Diagnosis], are filled in by the caller.
package view
