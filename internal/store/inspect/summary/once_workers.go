package summary

import (
	"fmt"

	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// The causes of an old worker that ignores an option of the jobs in its queue.
const (
	causeOnce   = "once"   // it would run once-only jobs without their check
	causeLatest = "latest" // it would wait for the overlapping periods instead of the latest run
)

// uncheckedQueue is a row of uncheckedQueuesSQL: a queue of jobs with such an option, and a worker that does not know of it.
type uncheckedQueue struct {
	Cause string
	Queue string
	ID    tree.WorkerID
	Host  string
	PID   int
}

// uncheckedQueuesSQL scans workers, without locks. An index of once-only jobs would slow all other jobs, so the queues are found by
// samples, which are read only if there is an older worker: both ends of jobs_pkey, the end of dead_jobs_pkey, and the jobs of the
// latest records (once_work_tree, history_id). A schedule with such a step counts before its first run.
const uncheckedQueuesSQL = `WITH older AS MATERIALIZED (
	SELECT id, host, pid, queues FROM {s}.workers WHERE checks_once IS NULL AND expires_at > now() AND NOT stopping
), guarded AS MATERIALIZED (
	SELECT '` + causeOnce + `' AS cause, queue FROM (
		(SELECT queue, once_ms FROM {s}.jobs ORDER BY id LIMIT $2::integer)
		UNION ALL (SELECT queue, once_ms FROM {s}.jobs ORDER BY id DESC LIMIT $2::integer)
		UNION ALL (SELECT queue, once_ms FROM {s}.dead_jobs ORDER BY id DESC LIMIT $2::integer)
		UNION ALL SELECT (SELECT queue FROM {s}.history WHERE id = w.done_by LIMIT 1), 0
			FROM (SELECT done_by FROM {s}.once_work WHERE done_in IS NOT NULL ORDER BY done_in DESC LIMIT least($2::integer, 1000)) w
		UNION ALL SELECT unnest(queues), 0 FROM (SELECT queues, job FROM {s}.schedules WHERE removed_at IS NULL ORDER BY name LIMIT $2::integer) s
			WHERE job::text ~ '"once":\s*true|"once_for":'
	) j WHERE once_ms IS NOT NULL AND EXISTS (SELECT FROM older)
	UNION SELECT '` + causeLatest + `', unnest(queues) FROM (SELECT queues, job FROM {s}.schedules WHERE removed_at IS NULL ORDER BY name LIMIT $2::integer) s
		WHERE job::text ~ '"needs":\s*\[[^]]*"latest":\s*true' AND EXISTS (SELECT FROM older)
) SELECT cause, queue, id, host, pid FROM older JOIN guarded ON queue = ANY (queues) WHERE ` + inQueues + ` ORDER BY queue, id`

// uncheckedProblems returns a problem for each queue and cause.
func uncheckedProblems(rows []uncheckedQueue) (problems []Problem) {
	type group struct{ queue, cause string }
	groups := map[group][]workerFiles{}
	for _, r := range rows {
		g := group{r.Queue, r.Cause}
		groups[g] = append(groups[g], workerFiles{ID: r.ID, Host: r.Host, PID: r.PID})
	}
	for g, workers := range groups {
		format := "queue %s has once-only jobs, but %s of an older release would run them without the check; upgrade or stop %s"
		if g.cause == causeLatest {
			format = `queue %s has needs with "latest", but %s of an older release would wait for other periods; upgrade or stop %s`
		}
		describe := func(who string) string {
			return fmt.Sprintf(format, g.queue, who, map[bool]string{true: "it", false: "them"}[len(workers) == 1])
		}
		problems = append(problems, Problem{
			Type: OldWorker, Cause: g.cause, NeedsAttention: true, Queue: g.queue, Count: Count{N: int64(len(workers))},
			Text: describe(nameWorkers(workers)), anonymous: describe(human.Plural(len(workers), "worker")),
			Command: []string{"worker", "list"}, Workers: workerIDs(workers),
		})
	}
	return problems
}
