package bulk

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/needs"
	"github.com/coppicehq/coppice/tree"
)

// ScheduleProgress is the runs of one schedule in a bulk rerun.
type ScheduleProgress struct {
	Schedule string           `json:"schedule"`
	State    string           `json:"state" doc:"That of its first run."`
	Counts   map[string]int64 `json:"counts" doc:"Of all its runs, by state."`
	Runs     []RunProgress    `json:"runs" doc:"Up to ten, first those that most need an operator, and then by period."`
}

// RunProgress is a run of a [ScheduleProgress].
type RunProgress struct {
	Period string  `json:"period" doc:"Empty for a run with other params than its tick."`
	Tree   tree.ID `json:"tree,omitempty" doc:"Omitted until it has been inserted."`
	State  string  `json:"state" enum:"failed,cancelled,running,waiting,planned,outdated,incomplete,unknown,completed" doc:"Named as for a period."`
}

const runsListed = 10

// progressSQL uses rerun_outcomes_bulk, need_repeats_bulk and the primary keys, without locks.
const progressSQL = `SELECT schedule, coalesce(value, ''), root_id,
		CASE WHEN state IN ('dead', 'stalled') THEN 'failed' WHEN state = 'completed' AND partial THEN 'incomplete'
			WHEN state IN ('planned', 'running', 'completed', 'cancelled') THEN state ELSE 'unknown' END
	FROM (SELECT r.schedule, r.starts_at, r.value, r.root_id, r.state, r.partial FROM {s}.rerun_outcomes t
			CROSS JOIN LATERAL (SELECT * FROM {s}.period_runs WHERE root_id = t.root_id OFFSET 0) r WHERE t.bulk_id = $1::bigint
		UNION ALL SELECT schedule, starts_at, (SELECT value FROM {s}.periods p
				WHERE (p.schedule, p.starts_at, p.position, p.kind) = (n.schedule, n.starts_at, n.position, n.kind)), 0, 'planned', false
			FROM {s}.need_repeats n WHERE bulk_id = $1::bigint GROUP BY schedule, starts_at, position, kind) u
	WHERE $2::text[] IS NULL OR (SELECT queues <@ $2::text[] FROM {s}.schedules WHERE name = u.schedule) ORDER BY schedule, starts_at, root_id`

// ProgressBySchedule reads the scheduled runs of a bulk rerun, on the node that has the schedules. It leaves out the schedules with jobs
// outside the queues, unless those are nil.
func ProgressBySchedule(ctx context.Context, db *pgdb.DB, id ID, queues []string) (all []ScheduleProgress, _ error) {
	type row struct {
		Schedule string
		RunProgress
	}
	rows, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByPos[row], progressSQL, int64(id), queues)
	var marks map[tree.ID]needs.Marks
	if err == nil && len(rows) > 0 {
		marks, err = needs.ReadMarks(ctx, db, slices.Compact(pgdb.Column(rows, func(r row) string { return r.Schedule }))...)
	}
	if err != nil {
		return nil, fmt.Errorf("read the runs of bulk operation %d: %w", id, err)
	}
	for i, r := range rows {
		if i == 0 || r.Schedule != rows[i-1].Schedule {
			all = append(all, ScheduleProgress{Schedule: r.Schedule, Counts: map[string]int64{}})
		}
		all[len(all)-1].add(r.RunProgress, marks[r.Tree])
	}
	order := []string{"failed", "cancelled", "running", "waiting", "planned", "outdated", "incomplete", "unknown", "completed"}
	for i, s := range all {
		slices.SortStableFunc(s.Runs, func(a, b RunProgress) int {
			return cmp.Compare(slices.Index(order, a.State), slices.Index(order, b.State))
		})
		all[i].State, all[i].Runs = s.Runs[0].State, s.Runs[:min(len(s.Runs), runsListed)]
	}
	return all, nil
}

func (s *ScheduleProgress) add(r RunProgress, m needs.Marks) {
	switch {
	case r.State == "running" && m.Waiting:
		r.State = "waiting"
	case (r.State == "completed" || r.State == "incomplete") && m.Outdated > 0:
		r.State = "outdated"
	}
	s.Counts[r.State]++
	s.Runs = append(s.Runs, r)
}
