// Package reserved defines the keys of a job's metadata that Coppice uses itself, and the marker of an encrypted value.
//
// They are stored, so they never change. docs/internals/reserved.md says what each means, who writes and reads it, and why new
// state gets a column or a table instead. The SQL that searches for them is in package jobsql.
package reserved

// The keys of a job's metadata.
const (
	Subject = "coppice.subject"
	Origin  = "coppice.origin"
	Share   = "coppice.share"

	After       = "coppice.after"
	Needs       = "coppice.needs"
	PassedOn    = "coppice.passed_on" //nolint:gosec // a key of metadata, not a password
	OpenMillis  = "coppice.open_ms"
	OnMissing   = "coppice.on_missing"
	Missing     = "coppice.missing"
	MissingStep = "coppice.missing_step"
	Producer    = "coppice.producer"
	If          = "coppice.if"
	Optional    = "coppice.optional"

	Signal      = "coppice.signal"
	Prompt      = "coppice.prompt"
	Expect      = "coppice.expect"
	EarlyPrefix = "coppice.early." // followed by a signal's name

	OnFailure        = "coppice.on_failure"
	OnFailureWhen    = "coppice.on_failure_when"
	OnFailureUndoes  = "coppice.on_failure_undoes"
	OnFailureChecked = "" // older releases accept the three keys above from any caller, but refuse this one
	FailedTree       = "coppice.failed_tree"
	FailedJob        = "coppice.failed_job"
	FailureReason    = "coppice.failure_reason"

	Schedule      = "coppice.schedule"
	ScheduledAt   = "coppice.scheduled_at"
	ScheduleCause = "coppice.schedule_cause"
	ScheduleZone  = "coppice.schedule_zone"

	RerunOf    = "coppice.rerun_of"
	ReusedFrom = "coppice.reused_from"
	FannedOut  = "coppice.fanned_out"

	TraceParent = "traceparent"
	TraceState  = "tracestate"
)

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
