package summary

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// maxQueues is how many queues are read from each index and table.
const maxQueues = 1_000

// The states that are counted. A scheduled job that is due counts as ready, because only a worker would make it so.
const (
	Ready     = "ready"
	Scheduled = "scheduled"
	Running   = "running"
	Parked    = "parked"  // ready, but its group or limit has no capacity
	Waiting   = "waiting" // only the roots of trees, since no index lists the others
)

// Depth describes the jobs of a queue in one state. Held jobs are not counted.
type Depth struct {
	Jobs   int64
	Capped bool // Jobs is a lower bound
	// Oldest is the longest time since a job became due or, if Running, was claimed. If Waiting, it is the oldest tree's age.
	// It is 0 if Scheduled, and ignores ready finalizers, whose rows do not say since when they are ready.
	Oldest time.Duration
}

// Queue holds the gauges of one queue.
type Queue struct {
	States    map[string]Depth
	Finalizer tree.ID // the ready finalizer with the lowest id; 0: none
	Suspects  int64   // counted jobs that have lost [lease.SuspectAfter] or more workers
	Paused    bool
	Workers   int64                            // live and not stopping
	Circuits  map[storetype.CircuitState]int64 // that are not closed
	// Completed and Failed count the attempts that workers have reported for this minute and the five before it.
	Completed, Failed int64
}

const (
	plainSQL     = `state = 'ready' AND NOT held AND group_key IS NULL AND limit_key IS NULL`                         // jobs_ready
	keyedSQL     = `state = 'ready' AND NOT held AND NOT parked AND (group_key IS NOT NULL OR limit_key IS NOT NULL)` // jobs_keyed
	scheduledSQL = `state = 'scheduled' AND NOT held`                                                                 // jobs_scheduled

	// dueSQL is when a job became due, unless it is a ready finalizer. A job may be inserted with a due time in the past.
	dueSQL = `CASE WHEN round = 0 OR state = 'scheduled' THEN greatest(run_at, created_at) END`

	// foundSQL finds up to $3 queues in an index, with one probe each, and gives each its share of the rows to read.
	foundSQL = `found (queue, n) AS (
		SELECT ''::text COLLATE "C", 0
		UNION ALL
		SELECT (SELECT queue FROM {s}.jobs WHERE {where} AND queue > f.queue ORDER BY queue LIMIT 1), n + 1
		FROM found f WHERE f.queue IS NOT NULL AND n < $3::integer
	), q AS (SELECT queue, least($1::integer, greatest(10 * $1::integer / count(*) OVER (), 1)) AS cap FROM found WHERE queue > '')`

	// countSQL sums up rows j by queue and state. $2 is the number of losses that makes a job a suspect.
	countSQL = `count(*) AS jobs, min(j.since) AS since, count(*) FILTER (WHERE j.lost >= $2::integer) AS suspects`
)

// byQueueSQL counts the first entries of each queue in a partial index.
func byQueueSQL(where, order string) string {
	return strings.ReplaceAll(`(WITH RECURSIVE `+foundSQL+`
	SELECT q.queue, c.* FROM q CROSS JOIN LATERAL (
		SELECT j.state, `+countSQL+`, sum(count(*)) OVER () = q.cap AS capped, min(j.finalizer) AS finalizer FROM (
			SELECT CASE WHEN state = 'ready' OR run_at <= now() THEN 'ready' ELSE 'scheduled' END AS state, `+dueSQL+` AS since, lost,
				CASE WHEN state = 'ready' AND round > 0 THEN id END AS finalizer
			FROM {s}.jobs WHERE {where} AND queue = q.queue ORDER BY `+order+` LIMIT q.cap) j
		GROUP BY j.state
	) c)`, "{where}", where)
}

// starvedSQL reads the first entries of each of a queue's first 32 priorities, which the count may not have reached.
func starvedSQL(where string) string {
	return strings.ReplaceAll(`(WITH RECURSIVE `+foundSQL+`, priorities (queue, priority, n) AS (
		SELECT queue, -32769, 0 FROM q
		UNION ALL
		SELECT p.queue, (SELECT priority FROM {s}.jobs WHERE {where} AND queue = p.queue AND priority > p.priority
			ORDER BY priority LIMIT 1)::integer, n + 1
		FROM priorities p WHERE p.priority IS NOT NULL AND n < 32
	)
	SELECT p.queue, 'ready', 0, j.since, 0, false, NULL FROM priorities p CROSS JOIN LATERAL (
		SELECT `+dueSQL+` AS since FROM {s}.jobs WHERE {where} AND queue = p.queue AND priority = p.priority ORDER BY run_at, id LIMIT 3) j
	WHERE p.n > 0)`, "{where}", where)
}

// countFirstSQL counts the first $1 entries of a partial index that is not ordered by queue.
func countFirstSQL(state, since, counted, index string) string {
	return `(SELECT j.queue, '` + state + `', ` + countSQL + `, max(j.examined) = $1::integer, NULL FROM (
		SELECT *, count(*) OVER () AS examined FROM (
			SELECT queue, ` + since + ` AS since, lost, ` + counted + ` AS counted FROM {s}.jobs WHERE ` + index + ` LIMIT $1::integer) f) j
	WHERE j.counted GROUP BY j.queue)`
}

// depthSQL reads jobs_ready, jobs_keyed, jobs_scheduled, jobs_running, jobs_roots, jobs_group_parked and jobs_limit_parked.
var depthSQL = sync.OnceValue(func() string {
	return `SELECT queue, state, sum(jobs)::bigint, bool_or(capped), ` + age("min(since)") + `, coalesce(min(finalizer), 0),
	sum(suspects)::bigint
FROM (` + strings.Join([]string{
		byQueueSQL(plainSQL, "priority, run_at, id"), byQueueSQL(keyedSQL, "priority, run_at, id"), byQueueSQL(scheduledSQL, "run_at, id"),
		starvedSQL(plainSQL), starvedSQL(keyedSQL),
		countFirstSQL(Running, "started_at", "true", "state = 'running' ORDER BY worker_id, id"),
		countFirstSQL(Waiting, "created_at", "state = 'waiting' AND NOT held", "parent_id IS NULL AND round > 0 ORDER BY id"),
		countFirstSQL(Parked, dueSQL, "NOT held", "group_key IS NOT NULL AND parked ORDER BY group_key, id DESC"),
		countFirstSQL(Parked, dueSQL, "group_key IS NULL",
			"limit_key IS NOT NULL AND parked AND NOT held AND NOT followed ORDER BY limit_key, queue, priority, run_at, id"),
	}, "\n\tUNION ALL ") + `) counts GROUP BY queue, state`
})

// settingsSQL scans the small tables queues and workers.
const settingsSQL = `SELECT queue, bool_or(paused), sum(workers)::bigint FROM (
	(SELECT name AS queue, paused_at IS NOT NULL AS paused, 0 AS workers FROM {s}.queues ORDER BY paused_at IS NULL, name LIMIT $1::integer)
	UNION ALL SELECT unnest(queues) COLLATE "C", false, 1 FROM {s}.workers WHERE expires_at > now() AND NOT stopping) q
GROUP BY queue`

// recentSQL reads the last minutes of queue_stats_pkey: the workers' counts, and the depths in the latest sample of a reaper.
const recentSQL = `SELECT queue, sum(completed)::bigint, sum(failed)::bigint,
	coalesce(max(ready) FILTER (WHERE latest), 0), coalesce(max(scheduled) FILTER (WHERE latest), 0)
FROM (SELECT *, starts_at = max(starts_at) FILTER (WHERE queue = '' AND starts_at > now() - interval '3 minutes') OVER () AS latest
	FROM {s}.queue_stats WHERE minutes = 1 AND starts_at > now() - interval '6 minutes') s
WHERE queue <> '' GROUP BY queue`

var circuitsSQL = `SELECT queue, state, count(*) FROM (` + lease.CircuitsSQL + `) c GROUP BY queue, state`

// Queues returns the gauges of every queue that has a row, a worker or a counted job.
func (r Gauges) Queues(ctx context.Context) (map[string]*Queue, error) {
	var (
		depths []struct {
			Queue, State string
			Depth
			Finalizer tree.ID
			Suspects  int64
		}
		settings []struct {
			Queue   string
			Paused  bool
			Workers int64
		}
		recent []struct {
			Queue                               string
			Completed, Failed, Ready, Scheduled int64
		}
		circuits []struct {
			Queue string
			State storetype.CircuitState
			N     int64
		}
	)
	if err := r.read(ctx, pgdb.TxOptions{},
		list(r, &depths, depthSQL(), int32(r.Limit), int32(lease.SuspectAfter), int32(maxQueues)),
		list(r, &settings, settingsSQL, int32(maxQueues)), list(r, &recent, recentSQL), list(r, &circuits, circuitsSQL),
	); err != nil {
		return nil, err
	}
	queues := map[string]*Queue{}
	of := func(name string) *Queue {
		if queues[name] == nil {
			queues[name] = &Queue{States: map[string]Depth{}, Circuits: map[storetype.CircuitState]int64{}}
		}
		return queues[name]
	}
	for _, row := range depths {
		q := of(row.Queue)
		q.States[row.State], q.Finalizer, q.Suspects = row.Depth, max(q.Finalizer, row.Finalizer), q.Suspects+row.Suspects
	}
	for _, row := range settings {
		q := of(row.Queue)
		q.Paused, q.Workers = row.Paused, row.Workers
	}
	for _, row := range recent {
		q := of(row.Queue)
		q.Completed, q.Failed = row.Completed, row.Failed
		for state, sampled := range map[string]int64{Ready: row.Ready, Scheduled: row.Scheduled} {
			if d := q.States[state]; d.Capped { // a reaper counts ten times as far
				d.Jobs = max(d.Jobs, sampled)
				q.States[state] = d
			}
		}
	}
	for _, row := range circuits {
		of(row.Queue).Circuits[row.State] = row.N
	}
	return queues, nil
}
