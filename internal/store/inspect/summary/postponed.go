package summary

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/human"
)

// postponed is a row of postponedSQL: the expired dead letters of a queue that one retry keeps from being purged.
type postponed struct {
	Queue string
	Bulk  int64 // 0: the retry is a call in some program
	Count
	Paused     bool
	Now, Until time.Time
}

// postponedSQL reads like expiringSQL, but only while a retry has selected trees.
const postponedSQL = `WITH retained AS MATERIALIZED (
	SELECT *, least($2::integer, 2 * $2::integer / count(*) OVER () + 1) AS cap FROM (
		SELECT q.name AS queue, now() - (` + deadletter.DeadRetention + `) AS before FROM {s}.queues q WHERE q.dead_retention IS NOT NULL) r
	WHERE ` + inQueues + ` AND (SELECT min(list) FROM {s}.selected_trees) IS NOT NULL
), expired AS MATERIALIZED (
	SELECT d.*, count(*) OVER (PARTITION BY d.queue) = r.cap AS capped FROM retained r CROSS JOIN LATERAL (
		SELECT queue, root_id, bulk_id, ` + deadletter.RetainedSince + ` AS since FROM {s}.dead_jobs d
		WHERE NOT kept AND (queue, ` + deadletter.RetainedSince + `) > (r.queue, '-infinity') ORDER BY queue, since, id LIMIT r.cap) d
	WHERE d.queue = r.queue AND d.since < r.before
)
SELECT d.queue, retry.bulk_id, count(*), bool_or(d.capped),
	coalesce((SELECT state FROM {s}.bulks WHERE id = retry.bulk_id), (SELECT state FROM {s}.rerun_bulks WHERE id = retry.bulk_id), '') = 'paused',
	now(), min(retry.until)
FROM expired d CROSS JOIN LATERAL ` + deadletter.SparingRetry + ` retry GROUP BY 1, 2 ORDER BY 3 DESC, 1, 2`

func readPostponed(db *pgdb.DB, queues []string, limit int, into *[]postponed) pgdb.Step {
	return pgdb.Step{SQL: db.SQL(postponedSQL), Args: []any{queues, int32(limit)}, Rows: pgdb.ScanRows(into, pgx.RowToStructByPos[postponed])}
}

func (e postponed) problem() Problem {
	p := Problem{Type: PostponedPurge, Queue: e.Queue, Count: e.Count, PurgeAt: &e.Until, Command: []string{"dlq", "list", "--queue", e.Queue}}
	owner := "an unfinished retry"
	if e.Bulk != 0 {
		owner, p.Command = fmt.Sprintf("bulk operation %d", e.Bulk), []string{"bulk", "show", strconv.FormatInt(e.Bulk, 10)}
	}
	if e.Paused {
		owner = "the paused " + owner
	}
	p.Text = fmt.Sprintf("queue %s has %s overdue for a purge, which retention spares for %s until that ends, or for %s without progress",
		e.Queue, plural(e.Count, "dead letter"), owner, human.Duration(e.Until.Sub(e.Now)))
	return p
}

// unwritten is a row of unwrittenSQL: the records of a queue's purged dead letters that the archive has not accepted.
type unwritten struct {
	Queue string
	Count int64
}

// unwrittenSQL reads archive_batches_pkey, which has few entries: a queue is not purged while it has one.
const unwrittenSQL = `SELECT queue, sum(cardinality(job_ids))::bigint FROM {s}.archive_batches
	WHERE queue > '' AND ` + inQueues + ` AND purged_at < now() - interval '5 minutes' GROUP BY queue`

// addUnwritten adds those records to the problems of their queues' archives.
func addUnwritten(problems []Problem, all []unwritten) []Problem {
	for _, u := range all {
		text := fmt.Sprintf("the archive has not accepted %s of queue %s; the database keeps their records, and the queue is not purged, "+
			"until a reaper can write them", human.Plural(u.Count, "purged dead letter"), u.Queue)
		p := Problem{Type: NoArchive, NeedsAttention: true, Queue: u.Queue, Count: Count{N: u.Count}, Command: []string{"reaper", "status"}, Text: text}
		i := slices.IndexFunc(problems, func(other Problem) bool { return other.Type == NoArchive && other.Queue == u.Queue })
		if i < 0 {
			problems = append(problems, p)
			continue
		}
		problems[i].Count.N += u.Count
		problems[i].Text += "; " + text
	}
	return problems
}
