package gate

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// A step that ran before its data is usually fixed by giving it a need. Its old tree lacks that need, so a retry would run it too early again.

// declaredNeedsSQL lists the needs of the steps of the runs $1. It uses need_steps_run.
const declaredNeedsSQL = `SELECT root_id, name, declared FROM {s}.need_steps WHERE root_id = ANY ($1::bigint[])`

// readGainedNeeds finds the running steps of old trees to which the definition has since given a need. A step that a rerun has reused has its
// needs in an earlier tree.
func (r *reader) readGainedNeeds(ctx context.Context) error {
	cases := pgdb.Without(r.cases, func(c *runCase) bool { return !c.mayDiffer() || len(c.declaredNeeds()) == 0 })
	var roots []int64
	for _, c := range cases {
		roots = append(roots, pgdb.Column(c.runs, func(r *run) int64 { return int64(r.root) })...)
	}
	if len(roots) == 0 {
		return nil
	}
	had := map[stepKey][]tree.Need{}
	var key stepKey
	var declared []byte
	err := r.query(ctx, declaredNeedsSQL, []any{roots}, []any{&key.tree, &key.name, &declared}, func() {
		var needed []struct {
			Schedule string `json:"schedule"`
			Step     string `json:"step"`
			Previous bool   `json:"previous"`
		}
		_ = json.Unmarshal(declared, &needed) // the insert has checked it
		for _, n := range needed {
			had[key] = append(had[key], tree.Need{Schedule: n.Schedule, Step: n.Step, Previous: n.Previous})
		}
	})
	for _, c := range cases {
		c.gainedNeeds = c.runningThat(func(step string) bool {
			return slices.ContainsFunc(c.schedule.needs[step], func(n tree.Need) bool { return !c.hadNeed(had, step, n) })
		})
	}
	return err
}

// hadNeed ignores the periods of a need, and counts that of a whole run for each of its steps.
func (c *runCase) hadNeed(had map[stepKey][]tree.Need, step string, need tree.Need) bool {
	covers := func(old tree.Need) bool {
		return old.Previous == need.Previous && old.Schedule == need.Schedule && (old.Step == "" || old.Step == need.Step)
	}
	return slices.ContainsFunc(c.runs, func(r *run) bool {
		return r.original == c.selected().original && slices.ContainsFunc(had[stepKey{r.root, step}], covers)
	})
}
