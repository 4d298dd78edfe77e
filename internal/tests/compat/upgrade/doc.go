// Package upgrade tests that what a release stored opens under this code, and that a release's processes keep working
// while the schema is migrated. See docs/compatibility.md.
//
// testdata/VERSION.sql has jobs in every state. testdata/features/VERSION.sql has what later releases than 0.1.0 also
// store, such as pipelines, signals, schedules and tokens. Neither is ever edited. To record them, with pg_dump installed,
// add the release's new state to seedFeatures, and run this in this folder:
//
//	COPPICE_RECORD=0.3.0 go test -count 1 -run TestRecordDumps
//
// COPPICE_RECORD_COMMIT names another commit than HEAD.
package upgrade
