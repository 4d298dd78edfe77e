package param

import "github.com/coppicehq/coppice/tree"

// RetryOptions is embedded in the body of a request that retries dead letters, or plans that.
type RetryOptions struct {
	// Only sets dlq.Options.Only.
	Only bool `json:"only,omitempty" doc:"Restore only the job and its dead ancestors and descendants."`
	// Detach sets dlq.Options.Detach.
	Detach bool `json:"detach,omitempty" doc:"Restore each orphan as the root of a new tree."`
	// Reopen sets dlq.Options.Reopen.
	Reopen bool `json:"reopen,omitempty" doc:"Restore the completed ancestors of orphans, and run them again."`
	// Again sets dlq.Options.Again.
	Again bool `json:"again,omitempty" doc:"Include jobs that failed again after five retries."`
	// SkipSuperseded sets dlq.Options.SkipSuperseded.
	SkipSuperseded bool `json:"skip_superseded,omitempty" doc:"Cancel dead letters whose dedup key a newer job has taken."`
	// SupersededBy sets dlq.Options.SupersededBy.
	SupersededBy string `json:"superseded_by,omitempty" doc:"Cancel dead letters if a newer job of their kind has the same value of this field."`
	// Release sets dlq.Options.Release.
	Release bool `json:"release,omitempty" doc:"Release the held trees into which jobs are restored."`
	// AllowUndone sets dlq.Options.AllowUndone.
	AllowUndone bool `json:"allow_undone,omitempty" doc:"Include trees whose undo job has ended, completed or not. Completed jobs do not run again."`
	// Allow sets dlq.Options.Allow.
	Allow tree.Allow `json:"allow,omitempty" doc:"Findings that do not stop the retry. With undecided, selected jobs run although their once-only work may have happened."`
	// Delay sets dlq.Options.Delay.
	Delay Quantity `json:"delay,omitempty" doc:"Delay jobs that could run immediately: seconds, or a duration such as 30m."`
	// Spread sets dlq.Options.Spread.
	Spread Quantity `json:"spread,omitempty" doc:"Spread start times evenly over this duration."`
	// Priority sets dlq.Options.Priority.
	Priority *int `json:"priority,omitempty" minimum:"-32768" maximum:"32767" doc:"The priority of the restored jobs."`
	// Strict sets dlq.Options.Strict.
	Strict bool `json:"strict,omitempty" doc:"Fail and change nothing if the plan has a finding or leaves work out."`
}
