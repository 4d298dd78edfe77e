// Package upgrade tests that what a release stored opens whole under this code, and that its unfinished work completes. stop_test.go
// runs the last release's own programs, to test that the upgrade refuses them, and shuts them out afterwards.
//
// The dumps in testdata are never edited:
//
//	VERSION.sql            jobs in every state
//	features/VERSION.sql   what 0.2.0 added, such as pipelines, signals, schedules and tokens
//	recovery/VERSION.sql   what 0.3.0 added, such as dependencies, failure jobs, reruns, dismissals and a failed "coppice run"
//	pipelines/VERSION.sql  what 0.4.0 added, such as pipeline files on workers, params, conditions and bulk reruns
//	periods/VERSION.sql    what 0.5.0 added, such as periods, needs, optional steps, secrets, reloads and kept dedup keys
//	blocked/VERSION.sql    steps that wait for each thing that can block one, such as a dependency, a need or an encrypted condition
//	bulks/VERSION.sql      paused bulk operations, with every form in which a filter or an option is stored
//	payments/VERSION.sql   once-only jobs, steps, rows and effects: completed, failed, running and undecided
//	retention/VERSION.sql  old data that must stay, and queues that require an archive
//
// The release's own programs have written each, and VERSION.json has what their users know, such as IDs. docs/internals/releasing.md says how to
// record them.
package upgrade
