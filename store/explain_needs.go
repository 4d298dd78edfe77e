package store

import (
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// needs adds an obstacle if the job's dependencies have ended, and it has not been released from its needs (need_steps_pkey).
func (x *explainer) needs() bool {
	o := Obstacle{Because: BecauseNeeds}
	found := x.queryRow([]any{&o.Since, &o.In}, `SELECT waiting_since,
			CASE WHEN timeout_at IS NULL THEN 0 ELSE greatest(`+pgdb.NanosBetween("now()", "timeout_at")+`, 1) END
		FROM {s}.need_steps WHERE job_id = $1::bigint AND released_at IS NULL`, int64(x.job.ID))
	if found {
		x.add(o)
	}
	return found
}

// addNeeds gives the explanations of a run's steps their needs.
func addNeeds(jobs []*Explanation, steps []tree.StepNeeds) {
	byJob := map[tree.ID]*tree.StepNeeds{}
	for i, s := range steps {
		byJob[s.Job] = &steps[i]
	}
	for _, e := range jobs {
		e.Needs = byJob[e.ID]
	}
}
