package downstream

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/period"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// A run whose other params differ from those of its tick has no period, and is known by its tree. It has needs, but nothing needs it.

func (k key) hasPeriod() bool { return k.Kind != "" }

const (
	// otherRunSQL reads the latest rerun of tree $1, if that has no period. It uses the primary keys and reruns_original.
	otherRunSQL = `SELECT schedule, coalesce(named_value, ''), tick, root_id, state, started_at, partial, undo_failed, dismissed, operator_completed
		FROM {s}.period_runs WHERE kind IS NULL AND root_id = (SELECT ` + period.LatestRerun + ` FROM (SELECT $1::bigint AS root_id) r)`

	// otherUsersSQL lists the edges of the released steps of such runs. It uses period_runs_period, need_steps_run and the primary keys.
	otherUsersSQL = `SELECT e.upstream, e.starts_at, e.position, e.kind, e.step, r.root_id, s.name, ` + outdatedEdge + `
		FROM {s}.schedules c CROSS JOIN LATERAL (SELECT root_id FROM {s}.period_runs r
			WHERE schedule = c.name AND starts_at IS NULL AND has_needs AND ` + period.CurrentWithoutPeriod + ` OFFSET 0) r
		CROSS JOIN LATERAL (SELECT * FROM {s}.need_steps WHERE root_id = r.root_id AND released_at IS NOT NULL OFFSET 0) s
		CROSS JOIN LATERAL (SELECT * FROM {s}.need_edges WHERE job_id = s.job_id AND kind IS NOT NULL OFFSET 0) e
		WHERE c.name > '' ORDER BY s.job_id`
)

// readRun returns the current run of a period, or without one, the latest rerun of root.
func (r *reader) readRun(ctx context.Context, k key, root tree.ID) (*run, error) {
	if k.hasPeriod() {
		err := r.read(ctx, []key{k})
		return r.runs[k], err
	}
	found := &run{}
	err := r.each(ctx, otherRunSQL, []any{int64(root)}, func(row pgdb.RowScanner) error {
		return row.Scan(&found.schedule, &found.value, &found.tick, &found.root, &found.state, &found.startedAt, &found.partial,
			&found.undoFailed, &found.everDismissed, &found.everCompletedByOperator)
	})
	if err == nil {
		err = r.readDefinitions(ctx, []string{found.schedule})
	}
	if err != nil {
		return nil, err
	}
	found.definition = r.definitions[found.schedule]
	found.hidden = found.definition == nil
	if err := r.readSteps(ctx, []*run{found}); err != nil {
		return nil, err
	}
	if !found.hidden {
		found.arrange()
	}
	return found, nil
}

// runOf is readRun, but returns the same run each time.
func (p *planner) runOf(ctx context.Context, k key, root tree.ID) (*run, error) {
	if known := p.otherRuns[root]; known != nil {
		return known, nil
	}
	r, err := p.readRun(ctx, k, root)
	if err != nil || k.hasPeriod() {
		return r, err
	}
	if p.otherRuns[r.root] == nil {
		p.otherRuns[r.root] = r
	}
	return p.otherRuns[r.root], nil
}

// otherUser is a user in a run without a period.
type otherUser struct {
	user
	root tree.ID
}

func (p *planner) readOtherUsers(ctx context.Context) error {
	p.otherRuns = map[tree.ID]*run{}
	p.otherUsers = map[work][]otherUser{}
	return p.each(ctx, otherUsersSQL, nil, func(row pgdb.RowScanner) error {
		var w work
		u := otherUser{user: user{released: true}}
		err := row.Scan(&w.schedule, &w.Start, &w.Position, &w.Kind, &w.step, &u.root, &u.step, &u.outdated)
		w.Start = w.Start.UTC()
		p.otherUsers[w] = append(p.otherUsers[w], u)
		return err
	})
}

// eachOtherUser is the part of eachUser for the runs without periods.
func (p *planner) eachOtherUser(ctx context.Context, steps []*step, visit func(needed, s *step, u user)) error {
	for _, needed := range steps {
		for _, u := range slices.Concat(p.otherUsers[work{needed.run.key, needed.Name}], p.otherUsers[work{needed.run.key, ""}]) {
			r, err := p.runOf(ctx, key{}, u.root)
			if err != nil {
				return err
			}
			for _, s := range r.byName[u.step] {
				visit(needed, s, u.user)
			}
		}
	}
	return nil
}
