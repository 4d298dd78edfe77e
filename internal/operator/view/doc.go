// Package view defines the JSON shapes of Coppice's front ends, and builds them from library values. "coppice --json"
// prints them, and any other front end should return the same ones.
//
// Field names and types are promised to programs, and internal/tests/compat checks those of the HTTP API. Add fields freely,
// but a rename or a removal is a break. Durations are in seconds, and an empty list is [] unless it is omitted.
//
// The package knows nothing of flags or terminals, and its sentences suggest no commands: a front end appends its own
// hints. Only [ReadTree] queries the database. Package local has the shapes that describe the user's own machine.
package view
