package param

import (
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/tree"
)

// Repetition has the options of every request that repeats work, whether it selects trees or periods.
type Repetition struct {
	Skip   []string `json:"skip,omitempty" doc:"The keys of steps that complete as skipped; downstream, as PIPELINE:STEP. Steps after them run, and steps that only need them do not."`
	Repeat []string `json:"repeat,omitempty" doc:"The keys or kinds of once-only steps that run although their work has happened; downstream, as PIPELINE:STEP."`
	Strict bool     `json:"strict,omitempty" doc:"Fail and change nothing if there is a finding, or a selected tree or period is left out."`

	RepeatOnceOnly bool       `json:"repeat_once_only,omitempty" doc:"Accept that once-only effects run again. Bulk operations also need it for jobs that an operator completed."`
	Allow          tree.Allow `json:"allow,omitempty" doc:"The codes of the findings that stop no tree."`
}

// Rerun adds the options of a request that selects trees.
type Rerun struct {
	Repetition
	FansOut map[string]bool `json:"fans_out,omitempty" doc:"By kind, whether jobs fanned out or were inserted as parents, if a refusal asks for it."`

	AllowUndone bool `json:"allow_undone,omitempty" doc:"Accept a tree whose undo job did not complete, so that any part of its work may be left."`
	UndoReused  bool `json:"undo_reused,omitempty" doc:"Start the undo job if the new tree fails, even though that also undoes the reused work."`
}

// Options converts the options.
func (r Rerun) Options() dlqtype.RerunOptions {
	return dlqtype.RerunOptions{
		Skip: r.Skip, Repeat: r.Repeat, Strict: r.Strict, RepeatOnceOnly: r.RepeatOnceOnly, Allow: r.Allow,
		FansOut: r.FansOut, AllowUndone: r.AllowUndone, UndoReused: r.UndoReused,
	}
}

// TreeRerun adds the option of a rerun that does not go downstream.
type TreeRerun struct {
	Rerun
	Replace bool `json:"replace,omitempty" doc:"Accept a stalled tree, and cancel its live jobs and dead letters without starting its failure job."`
}

// Downstream bounds a rerun or a backfill that also repeats what was built on it.
type Downstream struct {
	MaxSteps   *int64 `json:"max_steps,omitempty" minimum:"0" doc:"Refuse to run more steps than this, which is the count of a dry run."`
	PlanDigest string `json:"plan_digest,omitempty" minLength:"1" doc:"That of a dry run. If the runs or their steps differ from it, nothing starts."`
}
