package store

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/tree"
)

// InsertOptions are those of [Store.InsertWith].
type InsertOptions struct {
	// DryRun only returns the findings.
	DryRun bool
	// Strict inserts nothing if there is a finding, or if a job would be left out as a duplicate. A dry run does not check dedup keys.
	Strict bool
	// Allow lists the findings that do not stop the run. The audit log records them.
	Allow tree.Allow
}

// InsertResult is the result of [Store.InsertWith].
type InsertResult struct {
	Jobs []Inserted // for each job of the plan; nil in a dry run

	findings enqueue.Findings
}

// Findings says what the insert does to earlier work.
func (r InsertResult) Findings() []tree.Finding { return r.findings.All() }

// InsertWith is [Store.Insert] for a plan that may be the run of a pipeline file. If the run's params name a period of the file's
// schedule, it is first compared with that period's other runs. Other trees have no findings. Errors: also [tree.ErrStrict],
// [tree.ErrStopped].
func (s *Store) InsertWith(ctx context.Context, plan *tree.Plan, o InsertOptions) (r InsertResult, err error) {
	options := enqueue.Options{Strict: o.Strict, Allow: o.Allow}
	if o.DryRun {
		r.findings, err = enqueue.Preview(ctx, s.db, plan, options)
		return r, err
	}
	jobs, findings, err := enqueue.InsertWith(ctx, s.db, plan, options)
	r.findings = findings
	r.Jobs, err = inserted(jobs, err)
	return r, err
}
