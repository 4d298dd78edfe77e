package summary

import (
	"fmt"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// expiring is a row of expiringSQL: the dead letters of a queue that expire within three days.
type expiring struct {
	Queue string
	Count
	Now, First      time.Time
	Unarchived      int64 // have expired, but no reaper archives them
	Resumed, Failed int64 // finalizers
	Finalizers      []tree.ID
}

// expiringSQL scans queues, reads the oldest entries of dead_jobs_due for those with a retention, which share twice the limit,
// and probes jobs_pkey for their parents. A purge that is only behind names the queue in a recent entry of passes_name.
var expiringSQL = `WITH retained AS MATERIALIZED (
	SELECT *, least($2::integer, 2 * $2::integer / count(*) OVER () + 1) AS cap FROM (
		SELECT q.name AS queue, q.archive, (` + deadletter.DeadRetention + `) AS keep FROM {s}.queues q WHERE q.dead_retention IS NOT NULL) r
	WHERE ` + inQueues + `
), due AS MATERIALIZED (
	SELECT r.queue, r.cap, d.parent_id, count(*) AS examined, count(*) FILTER (WHERE d.pending = 0) AS n,
		min(due.at) FILTER (WHERE d.pending = 0) AS first,
		count(*) FILTER (WHERE r.archive AND d.pending + d.dead = 0 AND due.at < now() - interval '5 minutes') AS unarchived
	FROM retained r CROSS JOIN LATERAL (
		SELECT queue, root_id, parent_id, bulk_id, ` + deadletter.RetainedSince + ` AS since, pending, dead, effect FROM {s}.dead_jobs d
		WHERE NOT kept AND (queue, ` + deadletter.RetainedSince + `) > (r.queue, '-infinity') ORDER BY queue, since, id LIMIT r.cap) d
	CROSS JOIN LATERAL (SELECT greatest(d.since + r.keep, ` + deadletter.SparedUntil + `) AS at OFFSET 0) due
	WHERE d.queue = r.queue AND NOT ` + deadletter.Undecided + ` AND due.at < now() + interval '3 days'
	GROUP BY r.queue, r.cap, d.parent_id
)
SELECT m.queue, sum(m.n)::bigint, sum(m.examined) = m.cap, now(), min(m.first),
	CASE WHEN m.queue IN (
		SELECT unnest(queues) FROM (SELECT * FROM {s}.passes WHERE name = 'purge' ORDER BY name DESC, id DESC LIMIT 100) p
		WHERE rows > 0 AND started_at > now() - interval '5 minutes') THEN 0 ELSE sum(m.unarchived)::bigint END,
	count(*) FILTER (WHERE p.resumes AND NOT p.fails), count(*) FILTER (WHERE p.fails),
	(array_agg(m.parent_id ORDER BY m.parent_id) FILTER (WHERE p.resumes AND NOT p.fails))[:10]
FROM (SELECT *, -sum(n) OVER (PARTITION BY parent_id) AS dead FROM due) m
LEFT JOIN LATERAL (
	SELECT ` + jobsql.Tolerated + ` AS resumes, coalesce(` + jobsql.RequiresChildren("p.meta") + `, false) AS fails
	FROM (SELECT * FROM {s}.jobs WHERE id = m.parent_id OFFSET 0) p WHERE m.n > 0 AND ` + jobsql.Stalled + `) p ON true
GROUP BY m.queue, m.cap HAVING sum(m.n) > 0`

func (e expiring) problem() Problem {
	p := Problem{
		Type: Purge, NeedsAttention: true, Queue: e.Queue, Count: e.Count, PurgeAt: &e.First, Finalizers: e.Finalizers,
		Command: []string{"dlq", "keep", "--dry-run", "--queue", e.Queue},
	}
	when := "at the next pass"
	if e.First.After(e.Now) {
		when = "in " + human.Duration(e.First.Sub(e.Now))
	}
	p.Text = fmt.Sprintf("retention purges %s of queue %s within three days, the first %s", plural(e.Count, "dead letter"), e.Queue, when)
	if e.Unarchived > 0 {
		p.Type, p.Count.N, p.Command = NoArchive, e.Unarchived, []string{"reaper", "status"}
		p.Text = fmt.Sprintf("queue %s has %s that no reaper archives; give one an archive, as with --archive-dir",
			e.Queue, plural(p.Count, "expired dead letter"))
	}
	if e.Resumed > 0 {
		ids := strings.ReplaceAll(strings.Trim(fmt.Sprint(e.Finalizers), "[]"), " ", ", ")
		if e.Resumed > int64(len(e.Finalizers)) {
			ids += ", ..."
		}
		p.Text += fmt.Sprintf("; the purge resumes %s without them (ids: %s)", plural(Count{e.Resumed, e.AtLeast}, "finalizer"), ids)
	}
	if e.Failed > 0 {
		p.Text += fmt.Sprintf("; the purge fails %s that cannot run without them", plural(Count{e.Failed, e.AtLeast}, "finalizer"))
	}
	return p
}
