package main

import (
	"context"
	"fmt"
)

// fillSQL makes rows of jobs that ended.
const fillSQL = `INSERT INTO river_job (state, kind, queue, args, priority, max_attempts, attempt, attempted_at, finalized_at)
	SELECT $1, 'noop', 'default', jsonb_build_object('n', i), 1, 25, 1, now(), now() FROM generate_series(1, $2::int) AS i`

// Fill adds the task's background rows.
func (s *system) Fill(ctx context.Context) error {
	task := s.env.Task
	for state, rows := range map[string]int{"completed": task.History, "discarded": task.Dead} {
		if _, err := s.env.Pool.Exec(ctx, fillSQL, state, rows); err != nil {
			return fmt.Errorf("fill the table: %w", err)
		}
	}
	_, err := s.env.Pool.Exec(ctx, "VACUUM ANALYZE")
	return err
}
