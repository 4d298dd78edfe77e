// Package reserved defines the keys of a job's metadata that Coppice uses itself, and the marker of an encrypted value.
//
// They are stored, so they never change. docs/internals/reserved.md says why new
// state gets a column or a table instead. The SQL that searches for them is in package jobsql.
package reserved

// The keys of a job's metadata.
const (
	// Subject is whom or what the job concerns. Children inherit it.
	Subject = "coppice.subject"
	// Origin is what started the job, which determines its impact. Children inherit it.
	Origin = "coppice.origin"
	// Share is the job's share of a fair queue. Children and failure jobs inherit it.
	Share = "coppice.share"

	// After has the keys of the job's dependencies, as a sorted JSON list. The list is empty if only an ancestor has some.
	After = "coppice.after"
	// Needs has a step's needs, as a JSON list.
	Needs = "coppice.needs"
	// PassedOn has those dependencies that a skipped step passed on, one JSON string a line.
	PassedOn = "coppice.passed_on" //nolint:gosec // a key of metadata, not a password
	// OpenMillis is how long a blocked finalizer stays open once it is unblocked. A blocked job without the key is a leaf.
	OpenMillis = "coppice.open_ms"
	// OnMissing is the policy for a missing child or dependency: "cancel" or "proceed". A trigger also sets it when a producer leaves.
	OnMissing = "coppice.on_missing"
	// Missing is why a finalizer must not run. Triggers write it, and undoing a dismissal removes it. A dead parent keeps it until it
	// is restored.
	Missing = "coppice.missing"
	// MissingStep shows that the missing child was a signal step. If this job is an only child, its parent treats it as a missing step
	// too.
	MissingStep = "coppice.missing_step"
	// Producer marks the job of a pipeline's Stream, which its parent requires, unlike the items beside it.
	Producer = "coppice.producer"
	// If has the keys of a step's conditions, as a JSON list.
	If = "coppice.if"
	// Optional marks an optional step of a pipeline file.
	Optional = "coppice.optional"
	// Last has, in a row with several steps, the keys of those that make its result, as a JSON list.
	Last = "coppice.last"
	// OnceRows marks a step of a pipeline file whose rows have once-only steps. It is "true", or OnceRowsRead.
	OnceRows = "coppice.once_rows"
	// InnerAfter has, in a step of a pipeline file, the dependencies of its inner steps, as a JSON object of lists.
	InnerAfter = "coppice.inner_after"

	// Signal is the name of the signal that a step waits for.
	Signal = "coppice.signal"
	// Prompt is the question for the person who answers the step.
	Prompt = "coppice.prompt"
	// Expect is a JSON list of the signals that the job accepts before their steps exist.
	Expect = "coppice.expect"
	// EarlyPrefix is followed by the name of such a signal, which is kept for its step. Inserts refuse these keys, and handlers and
	// the history do not get them.
	EarlyPrefix = "coppice.early."

	// OnFailure is a root's failure job, as a tree document. Moves and key rotation rewrite it.
	OnFailure = "coppice.on_failure"
	// OnFailureWhen has the reasons for which that job is inserted, separated by commas.
	OnFailureWhen = "coppice.on_failure_when"
	// OnFailureUndoes is "true" if that job undoes the tree's work.
	OnFailureUndoes = "coppice.on_failure_undoes"
	// OnFailureChecked shows that an insert has checked the failure job. A tree that was stored before failure jobs existed may have
	// the three keys above from any caller, but not this one.
	OnFailureChecked = ""
	// FailedTree is, in a failure job, the id of the tree that failed.
	FailedTree = "coppice.failed_tree"
	// FailedJob is the id of the job that caused the failure.
	FailedJob = "coppice.failed_job"
	// FailureReason is how the tree failed.
	FailureReason = "coppice.failure_reason"

	// Schedule is the name of the run's schedule. Every job of the definition has it, and later children inherit it, so it does not
	// identify a root. A detach copies it from the root. The next three keys are passed on likewise.
	Schedule = "coppice.schedule"
	// ScheduledAt is the run's tick, in RFC 3339 and UTC. A period's run that was inserted outside its schedule has none.
	ScheduledAt = "coppice.scheduled_at"
	// ScheduleCause is why the run started.
	ScheduleCause = "coppice.schedule_cause"
	// ScheduleZone is the time zone that the schedule had when the run started. It is absent for UTC.
	ScheduleZone = "coppice.schedule_zone"

	// OnceWork is, in the root of a local run, the identity of its once-only work, as JSON.
	OnceWork = "coppice.once_work"

	// RerunOf is, in the root of a rerun, the id of the old root.
	RerunOf = "coppice.rerun_of"
	// ReusedFrom is the id of the job whose outcome a rerun has copied.
	ReusedFrom = "coppice.reused_from"
	// FannedOut is the job's own id, if it reached round 1 by a fan-out and was not inserted as a finalizer. Inserts drop it, and
	// handlers do not get it.
	FannedOut = "coppice.fanned_out"

	// TraceParent is the W3C trace context, which links an attempt to its insert.
	TraceParent = "traceparent"
	// TraceState is the vendors' part of that context.
	TraceState = "tracestate"
)

// OnceRowsRead is the value of OnceRows if another step of the row gets the result of a once-only one.
const OnceRowsRead = "read"

// FailLast is the dead-child policy of a row whose step tolerates failed rows. It is tree.Fail, once nothing else of the row can run.
const FailLast = "fail_last"

// OnceEffect is the first of a job's effects in flight while a once-only job runs, and in a dead letter whose work may have happened.
const OnceEffect = "coppice.once"

// Encrypted is the first element of the JSON array that is stored in place of an encrypted value.
const Encrypted = "coppice.encrypted"

// The same names in regular expressions. Statements are constants, so they cannot call a function to escape the dots.
const (
	AfterPattern         = "coppice[.]after"
	EarlyPrefixPattern   = "coppice[.]early[.]"
	EncryptedPattern     = "coppice[.]encrypted"
	FailedTreePattern    = "coppice[.]failed_tree"
	MissingPattern       = "coppice[.]missing"
	NeedsPattern         = "coppice[.]needs"
	OnFailurePattern     = "coppice[.]on_failure"
	OnFailureWhenPattern = "coppice[.]on_failure_when"
	OnMissingPattern     = "coppice[.]on_missing"
	ReusedFromPattern    = "coppice[.]reused_from"
)
