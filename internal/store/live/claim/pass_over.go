package claim

import (
	"slices"
	"sync"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
)

// Parking a job and unparking it are two writes, which cost as much as reading it dozens of times. While a worker runs short jobs of
// many limits, its claims therefore pass over those without capacity, still under the claim lock. After one second, such a job is
// parked anyway, because handovers in other queues give way only to parked jobs.
const (
	// readsPerJob is how many jobs such a claim reads for each that it wants, up to maxRead.
	readsPerJob, maxRead = 8, 4_000
	// minYield says when parking is cheaper: if a claim gets less than one in this many of the jobs that it wants.
	minYield = 4
)

// limitColumns are the limit of keyed job j, and whether that is all that it waits for.
const limitColumns = `, j.limit_key, j.group_key IS NULL AND j.tree_limit IS NULL AS only_limit`

// passOverSQL is admitSQL for jobs that have only a limit without a rate, with the same parameters $1 to $7. It reads $6 jobs (jobs_keyed),
// locks only those that it claims, with SKIP LOCKED, and parks none. To preserve the queue's order, it claims nothing
// behind the first job of any other sort (also jobs_ready), which is left to admitSQL. It looks up limits only
// until it has found as many with capacity as admitSQL would examine jobs.
//
// As in plainSQL, a job that has changed since the snapshot has a new ctid and is skipped.
var passOverSQL = sync.OnceValue(func() string {
	return `WITH keyed AS (
	SELECT j.place, j.limit_key, j.only_limit, row_number() OVER (ROWS UNBOUNDED PRECEDING) AS n FROM (` + search{
		keyed: true, columns: limitColumns, limit: `$6::integer`, when: mayClaimUnlimited,
	}.text(0) + `) j
	WHERE ((j.priority, j.run_at, j.id) > (SELECT priority, run_at, id FROM (` + search{limit: `1`}.text(0) + `) plain)) IS NOT TRUE
), by_key AS MATERIALIZED (
	SELECT k.*, l.capacity, CASE WHEN l.needs_slot THEN k.first ELSE k.first_other END AS stop
	FROM (
		SELECT limit_key, array_agg(n) AS ranks, array_agg(place) AS places,
			min(n) AS first, min(n) FILTER (WHERE NOT only_limit) AS first_other
		FROM keyed GROUP BY limit_key ORDER BY first OFFSET 0) k
	LEFT JOIN LATERAL (
		SELECT ` + jobsql.LimitCapacity + ` AS capacity, ` + needsSlot + ` AS needs_slot
		FROM {s}.limits l WHERE l.key = k.limit_key OFFSET 0) l ON true
	WHERE l.capacity IS DISTINCT FROM 0 OR l.needs_slot OR k.first_other IS NOT NULL
	ORDER BY k.first LIMIT 2 * $5::bigint
), admitted AS MATERIALIZED (
	SELECT a.* FROM by_key k CROSS JOIN LATERAL (
		SELECT unnest(k.ranks) AS n, unnest(k.places) AS place ORDER BY 1 LIMIT k.capacity) a
	WHERE (a.n >= (SELECT min(stop) FROM by_key)) IS NOT TRUE
), picked AS MATERIALIZED (
	SELECT j.ctid AS place FROM {s}.jobs j WHERE j.ctid = ANY (ARRAY(
		SELECT place FROM admitted ORDER BY n
		LIMIT least($5::bigint, $7::bigint + ((SELECT count(*) FROM admitted) - $7::bigint) / ` + queueWorkers + `)))
	FOR UPDATE SKIP LOCKED
)
UPDATE {s}.jobs j
SET worker_id = $4::bigint, followed = false, ` + claimAssignments("true") + `
WHERE j.ctid = ANY (ARRAY(SELECT place FROM picked))
RETURNING ` + claimedColumns + `, '', j.limit_key`
})

// passesOver reports whether the claim starts with passOverSQL. Only a large claim that prefetches does, since its jobs are short and
// their limits soon have capacity again. A job that has been passed over for too long sets SkipBlocked, and is then parked.
func (c *keyedClaim) passesOver() bool {
	return c.hints.BusyLimits && !c.hints.SkipBlocked && c.Ranges == nil && c.Quotas == nil && c.prefetches() && c.Limit >= minExamine
}

// foundBusyLimits returns Progress.BusyLimits for a finished claim. If the first jobs of the queue all had capacity, there is
// nothing to pass over, and reading further would be wasted.
func (c *keyedClaim) foundBusyLimits() bool {
	other := func(j Claim) bool {
		return j.Keys.Group != "" || j.Keys.Limit == "" || j.Keys.Limit == jobsql.TreeOnlyKey
	}
	if !c.leftOnlyLimit || c.Contended || minYield*len(c.Jobs) < c.Limit || slices.ContainsFunc(c.Jobs, other) {
		return false
	}
	overtook := func(j Claim) bool { return j.Position.Compare(c.progress.Left) > 0 }
	return c.shortRound || slices.ContainsFunc(c.Jobs, overtook)
}
