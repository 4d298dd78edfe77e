package retention

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
)

// counts returns the numbers of dead and finished jobs, by queue.
func (s *shop) counts(ctx context.Context) (dead, finished map[string]int, err error) {
	if dead, err = s.count(ctx, "dead_jobs"); err != nil {
		return nil, nil, err
	}
	finished, err = s.count(ctx, "history")
	return dead, finished, err
}

func (s *shop) count(ctx context.Context, table string) (map[string]int, error) {
	rows, err := s.pool.Query(ctx, `SELECT queue, count(*) FROM `+pgx.Identifier{s.schema, table}.Sanitize()+` GROUP BY queue`)
	if err != nil {
		return nil, err
	}
	out := map[string]int{}
	var queue string
	var n int
	_, err = pgx.ForEachRow(rows, []any{&queue, &n}, func() error { out[queue] = n; return nil })
	return out, err
}

// expiry returns when the queue's last finished job exceeds its retention, by the database clock.
func (s *shop) expiry(ctx context.Context, queue string) (at time.Time, err error) {
	history := pgx.Identifier{s.schema, "history"}.Sanitize()
	err = s.pool.QueryRow(ctx, `SELECT max(finished_at) FROM `+history+` WHERE queue = $1`, queue).Scan(&at)
	return at.Add(keepFor), err
}

// report prints what happened, and the current counts.
func (s *shop) report(ctx context.Context, what string) error {
	dead, finished, err := s.counts(ctx)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(s.out, "%s\n", what)
	for _, queue := range []string{receipts, letters, issues} {
		if err == nil {
			_, err = fmt.Fprintf(s.out, "  %-9s %2d dead, %2d finished\n", queue, dead[queue], finished[queue])
		}
	}
	return err
}
