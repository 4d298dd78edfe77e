package param

import "github.com/coppicehq/coppice/tree"

// Downstream has the options that a rerun and a backfill have in common if they also repeat what was built on them.
type Downstream struct {
	Skip           []string `json:"skip,omitempty" doc:"Steps that do not run, as PIPELINE:STEP. Steps after them run, and steps that only need them do not."`
	Repeat         []string `json:"repeat,omitempty" doc:"Once-only steps that run although their work has happened, as PIPELINE:STEP."`
	RepeatOnceOnly bool     `json:"repeat_once_only,omitempty" doc:"Accept runs in which once-only effects, or jobs that an operator completed, run again."`
	MaxSteps       *int64   `json:"max_steps,omitempty" minimum:"0" doc:"Refuse to run more steps than this, which is the count of a dry run."`
	PlanDigest     string   `json:"plan_digest,omitempty" minLength:"1" doc:"That of a dry run. If the runs or their steps differ from it, nothing starts."`
	Strict         bool     `json:"strict,omitempty" doc:"Fail and change nothing if there is a finding, or a run or period is left out."`

	Allow tree.Allow `json:"allow,omitempty" doc:"With absent_input, steps may run without the result of a step that is skipped, or whose result has expired."`
}
