package param

import "github.com/coppicehq/coppice/tree"

// RerunOptions are the options that the reruns of one tree and of many have in common.
type RerunOptions struct {
	FansOut map[string]bool `json:"fans_out,omitempty" doc:"By kind, whether jobs fanned out or were inserted as parents, if a refusal asks for it."`

	AllowUndone bool `json:"allow_undone,omitempty" doc:"Accept a tree whose undo job did not complete, so that any part of its work may be left."`
	UndoReused  bool `json:"undo_reused,omitempty" doc:"Start the undo job if the new tree fails, even though that also undoes the reused work."`

	Skip    []string `json:"skip,omitempty" doc:"The keys of steps that complete as skipped instead of running. Later steps that would lack a result need allow."`
	Repeat  []string `json:"repeat,omitempty" doc:"The keys of once-only steps that run although their work has happened, or the kinds of such jobs."`
	Replace bool     `json:"replace,omitempty" doc:"Accept a stalled tree, and cancel its live jobs and dead letters without starting its failure job."`
	Strict  bool     `json:"strict,omitempty" doc:"Fail and change nothing if there is a finding, or a selected tree is refused."`

	Allow tree.Allow `json:"allow,omitempty" doc:"With absent_input, steps may run without the result of a step that is skipped, or whose result has expired."`
}
