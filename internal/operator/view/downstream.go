package view

import (
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/downstream"
	"github.com/coppicehq/coppice/tree"
)

// Downstream is the plan of a rerun or backfill that also repeats what was built on it, and the operation that it started.
type Downstream struct {
	RerunFindings

	DryRun    bool                `json:"dry_run" doc:"Nothing was changed."`
	Steps     int64               `json:"steps" doc:"The steps that run."`
	Pipelines int                 `json:"pipelines" doc:"The schedules that they belong to."`
	Runs      []DownstreamRun     `json:"runs" doc:"All runs that get a new tree."`
	LeftOut   []DownstreamRefusal `json:"left_out" doc:"The runs that cannot be repeated. Their steps stay outdated."`
	Notes     []BackfillNote      `json:"notes,omitempty" doc:"About the periods that a backfill selects."`
	Warnings  []string            `json:"warnings" doc:"For people. Their wording may change."`

	StaysOutdated []tree.StepRef `json:"stays_outdated,omitempty" doc:"Once-only steps that are not repeated, and so are outdated until they are accepted."`

	PlanDigest string `json:"plan_digest" doc:"Identifies the runs and their steps. Send it with the request that confirms a dry run."`

	Shortfall string `json:"shortfall,omitempty" doc:"The selected work that it leaves undone. If set, it has failed."`
	LeavesOut bool   `json:"-"` // selected work, for any reason

	Bulk *Bulk `json:"bulk"` // null: a dry run, or there is nothing to repeat
}

// DownstreamRun is a run that has steps to repeat.
type DownstreamRun struct {
	Schedule string           `json:"schedule"`
	Period   string           `json:"period" doc:"The value of its date or time param, or else the tick in its zone."`
	Tree     tree.ID          `json:"tree,omitempty" doc:"The period's current tree, if it has one."`
	Steps    []DownstreamStep `json:"steps"`
	Skipped  []string         `json:"skipped,omitempty" doc:"The steps that would have run, but for the option skip."`

	FromDefinition       bool `json:"from_definition,omitempty" doc:"The new tree has the current definition, because of a backfill or expired jobs."`
	CancelledJobs        int  `json:"cancelled_jobs,omitempty" doc:"The live jobs of the old tree."`
	CancelledDeadLetters int  `json:"cancelled_dead_letters,omitempty" doc:"Its dead letters whose work runs again."`
}

// DownstreamStep is a step that runs.
type DownstreamStep struct {
	Name string `json:"name" doc:"Empty for a run without steps."`
	Why  string `json:"why" doc:"selected, outdated, needs, after, unfinished, or input: a repeated step reads its result, which is lost or old."`
}

// DownstreamRefusal is a run that cannot be repeated.
type DownstreamRefusal struct {
	Schedule string                    `json:"schedule" doc:"Empty if the tree is no run of a period."`
	Period   string                    `json:"period"`
	Tree     tree.ID                   `json:"tree,omitempty"`
	Because  deadletter.RefusedBecause `json:"because"`
	Detail   string                    `json:"detail" doc:"For people."`
}

// NewDownstream converts a plan. name is the schedule of a backfill, or empty.
func NewDownstream(name string, p *bulk.DownstreamPlan) Downstream {
	out := Downstream{
		Steps: p.Steps(), Runs: List(p.Runs, newDownstreamRun), Warnings: orEmpty(p.Warnings), Notes: NewBackfillPlan(name, p.Backfill).Notes,
		LeftOut:    List(p.LeftOut, func(l downstream.LeftOut) DownstreamRefusal { return DownstreamRefusal(l) }),
		PlanDigest: p.Digest(), RerunFindings: RerunFindings(p.Findings), Shortfall: p.Part.Rerun.Shortfall(), LeavesOut: p.LeavesOut,
		StaysOutdated: p.StaysOutdated,
	}
	for i, r := range p.Runs {
		if i == 0 || r.Schedule != p.Runs[i-1].Schedule {
			out.Pipelines++
		}
	}
	return out
}

func newDownstreamRun(r downstream.Run) DownstreamRun {
	return DownstreamRun{
		Schedule: r.Schedule, Period: r.Name, Tree: r.Tree, Skipped: r.Skipped, FromDefinition: r.FromDefinition,
		CancelledJobs: r.CancelledJobs, CancelledDeadLetters: r.CancelledDeadLetters,
		Steps: List(r.Steps, func(s downstream.Step) DownstreamStep { return DownstreamStep{s.Name, string(s.Why)} }),
	}
}

// SetBulk records the operation that was started.
func (d *Downstream) SetBulk(b bulk.Bulk) {
	d.Bulk = new(NewBulk(b))
	d.Shortfall = d.Bulk.Shortfall
}
