package summary

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// DeadGroup counts the dead letters of a queue, kind and reason.
type DeadGroup struct {
	Queue, Kind, Reason string
	N                   int64
	Capped              bool // not all tallies were read
}

// QueueCount is a count of dead letters or trees in a queue.
type QueueCount struct {
	Queue  string
	N      int64
	Oldest time.Duration
	Capped bool
}

// Dead holds the gauges of dead letters.
type Dead struct {
	Groups  []DeadGroup  // largest first
	Recent  []QueueCount // that died in the last five minutes
	Stalled []QueueCount // trees, by the queue of the finalizer that has been stalled longest
}

// groupsSQL reads the $1 largest tallies (dead_tallies_size), and as many of the changes that no reaper has folded.
const groupsSQL = `WITH tallies AS MATERIALIZED (
	SELECT n, queue, kind, reason FROM {s}.dead_tallies ORDER BY n DESC LIMIT $1::integer
), changes AS MATERIALIZED (SELECT n, queue, kind, reason FROM {s}.dead_changes LIMIT $1::integer)
SELECT queue, kind, reason, sum(n)::bigint, $1::integer IN ((SELECT count(*) FROM tallies), (SELECT count(*) FROM changes))
FROM (TABLE tallies UNION ALL TABLE changes) t GROUP BY queue, kind, reason HAVING sum(n) > 0 ORDER BY 4 DESC, 1, 2, 3`

// diedSQL reads the newest entries of dead_jobs_failed.
const diedSQL = `SELECT queue, count(*), 0::bigint, sum(count(*)) OVER () = $1::integer FROM (
	SELECT queue FROM {s}.dead_jobs WHERE failed_at > now() - interval '5 minutes' ORDER BY failed_at DESC LIMIT $1::integer) d
GROUP BY queue`

// stalledGaugesSQL reads the first entries of jobs_stalled, which are those of the oldest trees.
var stalledGaugesSQL = `SELECT queue, count(*), ` + age("min(stalled_at)") + `, max(examined) = $1::integer FROM (
	SELECT DISTINCT ON (root_id) queue, stalled_at, count(*) OVER () AS examined FROM (
		SELECT root_id, queue, stalled_at FROM {s}.jobs WHERE ` + isStalled + ` ORDER BY root_id LIMIT $1::integer) f
	ORDER BY root_id, stalled_at) s
GROUP BY queue`

// Dead returns the gauges of dead letters.
func (r Gauges) Dead(ctx context.Context) (Dead, error) {
	var d Dead
	limit := int32(r.Limit)
	err := r.read(ctx, pgdb.TxOptions{},
		list(r, &d.Groups, groupsSQL, 5*limit), list(r, &d.Recent, diedSQL, limit), list(r, &d.Stalled, stalledGaugesSQL, limit))
	return d, err
}

// Bulks counts the bulk operations of one kind in one state.
type Bulks struct {
	Kind, State  string
	N, Remaining int64
}

// bulksOf selects from a table's running operations (bulks_open) and its newest ones (bulks_pkey).
func bulksOf(table string) string {
	const columns = `SELECT id, kind, state, finished_at, greatest(matched - done, 0) AS remaining FROM {s}.`
	return `(` + columns + table + ` WHERE state IN ('running', 'canary') ORDER BY id DESC LIMIT $1::integer)
		UNION (` + columns + table + ` ORDER BY id DESC LIMIT $1::integer)`
}

var bulkGaugesSQL = `SELECT kind, state, count(*), sum(remaining)::bigint FROM (` + bulksOf("bulks") + ` UNION ` + bulksOf("job_bulks") + `
	UNION ` + bulksOf("rerun_bulks") + `) b
WHERE finished_at IS NULL OR state = 'stopped' AND finished_at > now() - interval '1 hour' GROUP BY kind, state`

// Bulks returns the bulk operations that are unfinished, or stopped themselves within the last hour.
func (r Gauges) Bulks(ctx context.Context) ([]Bulks, error) {
	var bulks []Bulks
	err := r.read(ctx, pgdb.TxOptions{}, list(r, &bulks, bulkGaugesSQL, int32(min(r.Limit, jobsql.MaxPage))))
	return bulks, err
}
