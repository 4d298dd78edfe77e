package summary

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/advice"
	"github.com/coppicehq/coppice/tree"
)

// A status lists ten problems of each type, and reads much else. The page of one schedule or one day needs its own problems, in the same words.

// BlockedSchedules returns the problems of those named schedules that start nothing until an operator acts. It takes no locks.
func BlockedSchedules(ctx context.Context, db *pgdb.DB, names []string) (map[string]Problem, error) {
	late, err := pgdb.QueryAll(ctx, db, pgdb.AdHoc(), pgx.RowToStructByPos[lateSchedule], lateSchedulesSQL(`name = ANY ($1::text[])`), names, int32(MaxRows))
	if err != nil {
		return nil, fmt.Errorf("find the blocked schedules: %w", db.ExplainMissing(err))
	}
	blocked := map[string]Problem{}
	for _, l := range late {
		for _, p := range scheduleProblems([]lateSchedule{l}) {
			if l.Stalled {
				p.details.Remedies = []tree.Remedy{{Action: tree.RemedyRetry, Tree: l.Run}}
			}
			if p.Type == BlockedSchedule && p.NeedsAttention {
				blocked[l.Name] = p
			}
		}
	}
	return blocked, nil
}

// maxNeedProblems bounds the problems whose advice is planned for one page.
const maxNeedProblems = 50

// NeedProblems returns the problems with waiting or outdated steps that meet a condition, most urgent first. Nil queues means all.
func NeedProblems(ctx context.Context, db *pgdb.DB, queues []string, wanted func(Problem) bool) ([]Problem, error) {
	var f findings
	err := db.Batch(ctx, pgdb.AdHoc(), f.needs.steps(db)...)
	if err == nil {
		err = f.needs.addCauses(ctx, db, queues)
	}
	if err != nil {
		return nil, fmt.Errorf("find the problems with needs: %w", db.ExplainMissing(err))
	}
	all := pgdb.Without(f.problems(), func(p Problem) bool { return !wanted(p) })
	s := Status{Problems: all[:min(len(all), maxNeedProblems)]}
	s.checkAdvice(ctx, advice.Checker{DB: db, Queues: queues})
	return s.Problems, nil
}
