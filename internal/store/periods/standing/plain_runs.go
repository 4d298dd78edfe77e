package standing

import (
	"encoding/json"
	"slices"

	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/tree"
)

// A wrong day that is found a month later reaches thousands of runs, and nearly all of them are plain: the run is the only one of its
// period, it was not undone, and every step has completed by itself and has no notes. Rule 1 has nothing to choose from there, since each
// step's only record is its completion. Asking standing_steps would cost several times as much as reading those records, so a plain run
// is read directly, as one row. Any other run goes to the function, and TestPlainRunsAgreeWithStandingSteps compares the two.

// outlineSQL lists the steps of the run r as JSON if it is plain, and otherwise returns no row. Jobs are counted from the root, so the
// periods of a schedule usually have the same text, which is parsed once. It uses period_runs_period and period_steps_pkey.
const outlineSQL = `SELECT json_build_object('jobs', array_agg(job_id - root_id), 'names', array_agg(name),
			'after', array_agg(coalesce(dependencies, '[]')), 'conditions', array_agg(to_json(conditions)))::text
		FROM (SELECT * FROM {s}.period_steps WHERE root_id = r.root_id AND NOT r.undone AND (SELECT true FROM {s}.period_runs o
			WHERE (o.schedule, o.starts_at, o.position, o.kind) = (r.schedule, r.starts_at, r.position, r.kind) AND o.root_id <> r.root_id LIMIT 1) IS NULL
			ORDER BY job_id) s
		HAVING bool_and(state = 'completed' AND NOT by_operator AND num_nonnulls(outdated_by, outdated_at, accepted_inputs, accepted_at) = 0)`

// plainSteps returns the steps of a plain run.
func (r *stepReader) plainSteps(run runOfPeriod, outline string) ([]*Work, error) {
	if r.outlines[outline] == nil {
		if err := r.parseOutline(outline); err != nil {
			return nil, err
		}
	}
	all := slices.Clone(r.outlines[outline])
	steps := make([]*Work, len(all))
	for i := range all {
		s := &all[i]
		run.describe(s)
		s.Job += run.root
		s.DoneJob = s.Job
		s.DoneTree = s.Tree
		steps[i] = s
	}
	return steps, nil
}

func (r *stepReader) parseOutline(text string) error {
	var outline struct {
		Jobs       []int64    `json:"jobs"`
		Names      []string   `json:"names"`
		After      []string   `json:"after"`
		Conditions [][]string `json:"conditions"`
	}
	if err := json.Unmarshal([]byte(text), &outline); err != nil {
		return err
	}
	steps := make([]Work, len(outline.Names))
	for i, name := range outline.Names {
		ref := tree.StepRef{Step: name, Job: tree.ID(outline.Jobs[i])}
		steps[i] = Work{StepRef: ref, State: Completed, Recorded: period.Completed, conditions: outline.Conditions[i]}
		if err := r.setInputs(&steps[i], outline.After[i]); err != nil {
			return err
		}
	}
	r.outlines[text] = steps
	return nil
}
