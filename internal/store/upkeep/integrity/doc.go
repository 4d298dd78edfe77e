// Package integrity checks the data and the setup of a database, and repairs what can be repaired. It may import every
// protocol.
//
//   - check.go, rules.go: [Check], and the invariants that it verifies.
//   - repair.go, fixes.go: [Repair], and its statements.
//   - diagnose.go: [Diagnose], which runs the checks in the remaining files.
//   - objects.go, catalog.go: the tables, indexes and triggers that should exist, and those that do.
//   - session.go: settings and privileges.
//   - search_path.go: whether the application's goose would find Coppice's versions.
//   - sequences.go: id sequences, and their repair.
//   - trial.go: a trial of every write path, which is rolled back.
package integrity
