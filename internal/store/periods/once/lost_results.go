package once

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// A plan stops if a once-only step would be skipped without its result, and later steps read that. But a step can become once-only after the plan.
// Suppose that a rerun of last month's run waits in a paused queue, and that the file then gives "fetch" the option. That job is skipped, its old
// result has expired, and "load" would overwrite the day with nothing. So such a job asks instead.

// unplannedSQL lists the places of those steps $2 of the runs $1 that were not once-only when their run started, and that another step follows.
// It uses period_steps_pkey, without locks.
const unplannedSQL = `SELECT u.n FROM unnest($1::bigint[], $2::bigint[]) WITH ORDINALITY AS u(root, job, n)
	CROSS JOIN LATERAL (SELECT name FROM {s}.period_steps WHERE root_id = u.root AND job_id = u.job AND NOT once OFFSET 0) own
	WHERE (SELECT true FROM {s}.period_steps WHERE root_id = u.root
		AND (dependencies::jsonb ? own.name OR own.name = ANY (conditions)) LIMIT 1)`

// askAboutLostResults follows readResults. An operator who retries such a job by its id has seen the plan, so it is then skipped.
func (s *starter) askAboutLostResults(ctx context.Context, jobs []*job) error {
	steps := pgdb.Without(jobs, func(j *job) bool {
		answer := s.answers[j.Fence]
		isScheduledStep := j.isStep && j.run != nil && j.run.Schedule != ""
		return answer.Verdict != Skip || !isScheduledStep || !j.isOpen(answer.cause)
	})
	if len(steps) == 0 {
		return nil
	}
	if err := pgdb.Flush(ctx, s.tx); err != nil { // the results
		return err
	}
	if steps = pgdb.Without(steps, func(j *job) bool { return s.answers[j.Fence].Result != nil }); len(steps) == 0 {
		return nil
	}
	var n int
	args := []any{pgdb.Column(steps, func(j *job) int64 { return int64(j.root) }), idsOf(steps)}
	return pgdb.QueryTx(ctx, s.tx, s.db.SQL(unplannedSQL), args, pgdb.ScanEach([]any{&n}, func() {
		cause := s.answers[steps[n-1].Fence].cause
		s.answers[steps[n-1].Fence] = Answer{Verdict: Ask, cause: cause, Why: fmt.Sprintf("not repeated: job %d has completed this work, "+
			"which has become once-only since this run started; later steps read its result, which has expired, so complete this job with one", cause.job)}
	}))
}
