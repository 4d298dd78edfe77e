// Package upgrade tests that what a release stored opens whole under this code, and that its unfinished work completes.
//
// The dumps in testdata are never edited:
//
//	VERSION.sql            jobs in every state
//	features/VERSION.sql   what 0.2.0 added, such as pipelines, signals, schedules and tokens
//	recovery/VERSION.sql   what 0.3.0 added, such as dependencies, failure jobs, reruns, dismissals and a failed "coppice run"
//	pipelines/VERSION.sql  what 0.4.0 added, such as pipeline files on workers, params, conditions and bulk reruns
//	periods/VERSION.sql    what 0.5.0 added, such as periods, needs, optional steps, secrets, reloads and kept dedup keys
//
// To record them, with pg_dump installed, add the release's new state to a seed function, and run this in this folder:
//
//	COPPICE_RECORD=0.6.0 go test -count 1 -run TestRecordDumps
//
// COPPICE_RECORD_COMMIT names another commit than HEAD. Afterwards, set lastVersion in finish_test.go.
package upgrade
