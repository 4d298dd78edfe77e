package claim

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// maxUnpark bounds the unpark requests that one statement consumes: it stops once it has this many limit keys.
const maxUnpark = 1_000

// parkedQueues lists the queues with jobs waiting for capacity in limit k.limit_key. It skips from queue to queue in
// jobs_limit_parked.
const parkedQueues = `WITH RECURSIVE queues AS (
			(SELECT j.queue FROM {s}.jobs j WHERE j.limit_key = k.limit_key AND ` + jobsql.ParkedForLimit + ` ORDER BY j.queue LIMIT 1)
			UNION ALL
			SELECT (SELECT j.queue FROM {s}.jobs j WHERE j.limit_key = k.limit_key AND ` + jobsql.ParkedForLimit + ` AND j.queue > q.queue
				ORDER BY j.queue LIMIT 1)
			FROM queues q WHERE q.queue IS NOT NULL
		) SELECT queue FROM queues WHERE queue IS NOT NULL`

// unparkNext ends a statement by unparking the jobs in its CTE next, using jobs_pkey. It skips locked jobs, because a
// caller's transaction that replaces one may stay open for a long time and would block all claims. It writes unpark
// requests for skipped jobs, in their own queues. It also writes one if no worker of the queue has a job's handler, as
// after a deploy, so that later jobs get the capacity. It returns the queues of unparked jobs with false, and those of
// locked jobs with true.
const unparkNext = `unlocked AS MATERIALIZED (
	SELECT l.id FROM next n
	CROSS JOIN LATERAL (SELECT l.id FROM {s}.jobs l WHERE l.id = ANY (ARRAY[n.id]) AND l.parked FOR UPDATE SKIP LOCKED) l
), freed AS (
	UPDATE {s}.jobs j SET parked = false, unparked_at = clock_timestamp() FROM unlocked l
	WHERE j.id = ANY (ARRAY[l.id])
	RETURNING j.queue, j.kind, j.round, j.limit_key, j.followed
), locked AS (
	INSERT INTO {s}.marks (queue, group_keys, limit_keys, tree_ids)
	SELECT j.queue, ` + jobsql.UnparkKeys + `
	FROM (SELECT id FROM next EXCEPT SELECT id FROM unlocked) n
	CROSS JOIN LATERAL (SELECT * FROM {s}.jobs j WHERE j.id = ANY (ARRAY[n.id]) LIMIT 1) j
	WHERE j.parked GROUP BY j.queue
	RETURNING queue
), unknown AS (
	INSERT INTO {s}.marks (queue, group_keys, limit_keys)
	SELECT f.queue, '{}', array_agg(DISTINCT f.limit_key) FROM (SELECT DISTINCT * FROM freed OFFSET 0) f WHERE f.limit_key IS NOT NULL AND (
		SELECT bool_and(f.kind <> ALL (CASE WHEN f.round = 0 THEN w.kinds ELSE w.finalizes END))
		FROM {s}.workers w WHERE w.expires_at > now() AND NOT w.stopping AND f.queue = ANY (w.queues))
	GROUP BY f.queue
)
SELECT DISTINCT queue, false FROM freed UNION ALL SELECT queue, true FROM locked`

// unparkSQL consumes the queue's unpark requests and due token timers, and unparks the next jobs. For a group, that is
// its first job (jobs_group). For a limit, it is as many jobs per queue as there is capacity for, at least one, excluding
// jobs blocked by their group (jobs_limit_parked). In a fair queue, those of the shares whose turn it is come first. For a tree, see
// toUnparkOfTree.
//
// Jobs that it unparks in other queues still wait for their limits. It adds those limits to the list $3, and records the list for
// needsSlot. A last row returns the list, with null.
const unparkSQL = `WITH taken AS MATERIALIZED (
	DELETE FROM {s}.marks m WHERE m.queue = $1::text AND m.id = ANY (array(
		SELECT id FROM (
			SELECT id, sum(cardinality(limit_keys)) OVER (ORDER BY id) - cardinality(limit_keys) AS before
			FROM (SELECT id, limit_keys FROM {s}.marks WHERE queue = $1::text ORDER BY id LIMIT least($2::integer, 100)) AS first
		) AS oldest WHERE before < $2::integer))
	RETURNING m.group_keys, m.limit_keys, m.tree_ids
), due_tokens AS MATERIALIZED (
	SELECT l.key FROM {s}.limits l WHERE l.retry_queue = $1::text AND l.retry_at <= clock_timestamp()
), waiting AS MATERIALIZED (
	SELECT k.limit_key, q.queue, least(greatest(coalesce(l.capacity, 1000), 1), 1000) AS jobs, l.capacity > 0 AS has_capacity,
		(l.last_shares ->> q.queue)::bigint AS last_share
	FROM (SELECT limit_key FROM taken, unnest(limit_keys) AS limit_key WHERE limit_key IS NOT NULL UNION SELECT key FROM due_tokens) k
	CROSS JOIN LATERAL (
		` + parkedQueues + `) q
	LEFT JOIN LATERAL (
		SELECT ` + jobsql.LimitCapacity + ` AS capacity, l.last_shares FROM {s}.limits l WHERE l.key = k.limit_key AND q.queue IS NOT NULL OFFSET 0) l ON true
), ` + turnsOfShares + `, noted AS (
	UPDATE {s}.limits l SET retry_at = CASE WHEN NOT n.was_due THEN l.retry_at END, retry_queue = CASE WHEN NOT n.was_due THEN l.retry_queue END,
		last_shares = l.last_shares || coalesce(n.shares, '{}')
	FROM (SELECT key, bool_or(queue IS NULL) AS was_due, jsonb_object_agg(queue, share) FILTER (WHERE queue IS NOT NULL) AS shares
		FROM (SELECT limit_key AS key, queue, share FROM turns WHERE is_last AND has_capacity UNION ALL SELECT key, NULL, NULL FROM due_tokens) n
		GROUP BY key) n
	WHERE l.key = ANY (ARRAY[n.key])
), next AS MATERIALIZED (
	SELECT h.id
	FROM (SELECT DISTINCT group_key FROM taken, unnest(group_keys) AS group_key WHERE group_key IS NOT NULL) g
	CROSS JOIN LATERAL (
		SELECT f.id, f.parked FROM (SELECT g.group_key) j CROSS JOIN LATERAL (SELECT f.id, f.parked ` + jobsql.FromGroupHead + `) f) h
	WHERE h.parked
	UNION
	SELECT p.id FROM waiting l CROSS JOIN LATERAL (
		SELECT j.id FROM (
			SELECT j.*, true AS in_turn FROM (` + jobsInTurn + `) j
			UNION ALL
			(SELECT j.id, j.priority, j.run_at, false FROM {s}.jobs j WHERE j.limit_key = l.limit_key AND j.queue = l.queue
				AND ` + jobsql.ParkedForLimit + ` AND ` + jobsql.IsGroupHead + `
			ORDER BY j.priority, j.run_at, j.id LIMIT l.jobs)) j
		GROUP BY j.priority, j.run_at, j.id ORDER BY bool_or(j.in_turn) DESC, j.priority, j.run_at, j.id LIMIT l.jobs) p
	UNION
	SELECT n.id FROM (SELECT DISTINCT root_id FROM taken, unnest(tree_ids) AS root_id) t CROSS JOIN LATERAL (` + toUnparkOfTree + `) n
), ` + unparkNext + `
UNION ALL SELECT set_config('coppice.offered', ARRAY(
	SELECT limit_key FROM freed WHERE queue <> $1::text AND limit_key IS NOT NULL AND NOT followed
	UNION SELECT unnest($3::text::text[]))::text, true), NULL`

const (
	// couldStart is true if job j is parked although it could start, and its queue has no unparked ready job of the
	// same limit that would eventually pass the capacity on.
	couldStart = `j.parked AND NOT j.held AND j.tree_parked IS NULL AND ` + jobsql.IsGroupHead + `
		AND NOT EXISTS (SELECT FROM {s}.limits l WHERE l.key = j.limit_key AND (l.retry_at > now() - interval '10 seconds'
			OR l.max_running <= (SELECT count(*) FROM {s}.jobs r WHERE r.limit_key = l.key AND r.state = 'running')))
		AND NOT EXISTS (SELECT FROM {s}.jobs r WHERE r.queue = j.queue AND r.limit_key = j.limit_key AND r.state = 'ready'
			AND NOT r.held AND NOT r.parked)`
	// noUnparkRequest is true if no unpark request names job j's group or limit. The claim that consumes one unparks the next jobs.
	noUnparkRequest = `NOT EXISTS (SELECT FROM {s}.marks m WHERE j.group_key = ANY (m.group_keys) OR j.limit_key = ANY (m.limit_keys))`
	// StrandedJob is true if job j is parked and nothing will unpark it: no request, no rate token, and not the end of its
	// group's running job or of a job of its tree. It leaves out groups with a blocked step, whose request a later claim may write.
	StrandedJob = `(` + strandedInTree + ` OR (` + couldStart + ` OR j.parked AND (SELECT f.state = 'running' AND NOT f.followed ` + jobsql.FromGroupHead + `))
		AND ` + noUnparkRequest + ` AND (SELECT true ` + jobsql.FromBlockedInGroup + ` LIMIT 1) IS NULL
		AND NOT EXISTS (SELECT FROM {s}.limits l WHERE l.key = j.limit_key AND l.retry_at IS NOT NULL))`
)

// stuckSQL scans only parked jobs (jobs_group_parked, jobs_limit_parked) rather than all live ones, because every
// reaper runs it every minute, one at a time.
const stuckSQL = `SELECT id FROM (
		SELECT j.id FROM {s}.jobs j WHERE j.group_key IS NOT NULL AND ` + couldStart + `
		UNION ALL
		SELECT j.id FROM {s}.jobs j WHERE j.group_key IS NULL AND j.limit_key IS NOT NULL AND NOT j.followed AND ` + couldStart + `
	) s WHERE (SELECT pg_try_advisory_xact_lock(hashtextextended($2::text, 7305))) ORDER BY id LIMIT $1::integer`

// unparkedQueues collects the results of unparkNext.
type unparkedQueues struct {
	woken map[string]bool // jobs were unparked
	// locked holds the queues with jobs that were locked and so got a new request. They are not woken, since two such
	// queues would wake each other forever.
	locked  map[string]bool
	offered string // the list that unparkSQL has recorded, as the text of an array
}

func newUnparkedQueues() *unparkedQueues {
	return &unparkedQueues{woken: map[string]bool{}, locked: map[string]bool{}, offered: "{}"}
}

func (u *unparkedQueues) scan(rows pgx.Rows) error {
	var value string
	var locked pgtype.Bool
	_, err := pgx.ForEachRow(rows, []any{&value, &locked}, func() error {
		switch {
		case !locked.Valid:
			u.offered = value
		case locked.Bool:
			u.locked[value] = true
		default:
			u.woken[value] = true
		}
		return nil
	})
	return err
}

// others returns the woken queues in ascending order, except the one whose requests were consumed: its workers were
// notified of those.
func (u *unparkedQueues) others(queue string) []string {
	delete(u.woken, queue)
	return slices.Sorted(maps.Keys(u.woken))
}

// unparkStep consumes a queue's unpark requests.
func unparkStep(db *pgdb.DB, queue string, limit int32, into *unparkedQueues) pgdb.Step {
	return pgdb.Step{SQL: db.SQL(unparkSQL), Args: []any{queue, limit, into.offered}, Rows: into.scan}
}

// PassOnCapacity offers the group and limit capacity freed by a queue's jobs to other queues, and returns the queues to
// wake, in ascending order. A claim does the same, so a worker needs it only while it is not claiming from the queue,
// because its slots are full or the queue is paused. If nothing was freed it costs one read (marks_pkey, limits_retry).
// Locks: as a claim.
func PassOnCapacity(ctx context.Context, db *pgdb.DB, queue string) ([]string, error) {
	unparked := newUnparkedQueues()
	for range maxRounds {
		var freed bool
		err := pgdb.Poll(ctx, db, claimOptions(nil), pgdb.Step{
			SQL: db.SQL(`SELECT ` + jobsql.CapacityFreed), Args: []any{queue}, Rows: pgdb.ScanRow(&freed),
		})
		if err == nil && freed {
			err = pgdb.InBatchesUpTo(ctx, &pgdb.StateOf[claimSizes](db).unpark, maxUnpark, func(limit int) (int, error) { // once per round
				return maxUnpark, db.Batch(ctx, claimOptions(nil), claimLockStep(db), unparkStep(db, queue, int32(limit), unparked))
			})
		}
		if err != nil {
			return nil, fmt.Errorf("pass on the free capacity of queue %q: %w", queue, err)
		}
		if unparked.locked[queue] || !freed {
			break
		}
	}
	return unparked.others(queue), nil
}

// freedSQL selects those of the queues $1 for which [jobsql.CapacityFreed] holds. It uses marks_pkey and limits_retry, without locks.
const freedSQL = `SELECT u.name FROM unnest($1::text[]) AS u(name) WHERE (SELECT true FROM {s}.marks m WHERE m.queue = u.name LIMIT 1)
	OR (SELECT true FROM {s}.limits l WHERE l.retry_queue = u.name AND l.retry_at <= now() LIMIT 1)`

// WithFreedCapacity returns those of the queues in which [PassOnCapacity] would have something to do, with one query for all of them.
func WithFreedCapacity(ctx context.Context, db *pgdb.DB, queues []string) ([]string, error) {
	found, err := pgdb.PollAll(ctx, db, pgdb.TxOptions{Plan: pgdb.CachedPlan}, pgx.RowTo[string], freedSQL, queues)
	if err != nil {
		return nil, fmt.Errorf("look for freed capacity: %w", err)
	}
	return found, nil
}

// PassOnUnservedCapacity is [PassOnCapacity] for every queue that no live worker serves. Reapers call
// it. It returns the queues whose workers should look for jobs, ascending. Locks: as a claim.
func PassOnUnservedCapacity(ctx context.Context, db *pgdb.DB) (woken []string, err error) {
	var queues []string
	err = pgdb.Poll(ctx, db, pgdb.TxOptions{Plan: pgdb.FreePlan}, pgdb.Step{
		SQL: db.SQL(`SELECT m.queue FROM (
				SELECT queue FROM {s}.marks UNION SELECT retry_queue FROM {s}.limits WHERE retry_at <= now()) m
			WHERE NOT EXISTS (SELECT FROM {s}.workers w WHERE w.expires_at > now() AND NOT w.stopping AND m.queue = ANY (w.queues))
			ORDER BY m.queue`),
		Rows: pgdb.ScanRows(&queues, pgx.RowTo[string]),
	})
	for _, queue := range queues {
		var more []string
		more, err = PassOnCapacity(ctx, db, queue)
		if woken = pgdb.Union(woken, more); err != nil {
			break
		}
	}
	return woken, err
}

// Unpark makes up to limit parked jobs claimable if their group and limit have capacity, and returns their queues.
// Normally the end of another job does this; reapers call Unpark in case that job's queue had no worker or the tables
// were changed manually. If the server's clock has moved backward, it first makes token buckets refill from now. It
// also unparks the next jobs of every limited tree, whose capacity may have gone to a queue that then stopped.
//
// The search can take seconds with hundreds of thousands of parked jobs, so it runs without the claim lock. Each job is
// then rechecked under that lock, and jobs covered by an unpark request are left to the claim that consumes it. All
// reapers start in the same second, so only one searches at a time and concurrent calls find nothing.
//
// Locks: the limits; an advisory lock, without waiting; the jobs, SKIP LOCKED.
func Unpark(ctx context.Context, db *pgdb.DB, limit int) (woken []string, err error) {
	err = db.Batch(ctx, pgdb.TxOptions{Plan: pgdb.FreePlan}, claimLockStep(db), pgdb.Step{SQL: db.SQL(`
		UPDATE {s}.limits l SET refilled_at = clock_timestamp(), retry_at = l.retry_at - (l.refilled_at - clock_timestamp())
		WHERE l.refilled_at > clock_timestamp()`)})
	if err != nil {
		return nil, err
	}
	if woken, err = unparkAllTrees(ctx, db); err != nil {
		return woken, err
	}
	var ids []int64
	err = db.Batch(ctx, pgdb.TxOptions{Plan: pgdb.JoinPlan}, pgdb.Step{
		SQL: db.SQL(stuckSQL), Args: []any{int32(limit), "coppice unpark " + db.Schema()},
		Rows: pgdb.ScanRows(&ids, pgx.RowTo[int64]),
	})
	if err != nil || len(ids) == 0 {
		return woken, err
	}
	err = pgdb.InBatches(&pgdb.StateOf[claimSizes](db).unpark, ids, func(batch []int64) error {
		var queues []string
		err := db.Batch(ctx, pgdb.TxOptions{Plan: pgdb.JoinPlan}, claimLockStep(db), pgdb.Step{
			SQL: db.SQL(`WITH stuck AS MATERIALIZED (
					SELECT j.id FROM {s}.jobs j WHERE j.id = ANY ($1::bigint[]) AND ` + couldStart + ` AND ` + noUnparkRequest + `
					ORDER BY j.id FOR UPDATE OF j SKIP LOCKED
				), freed AS (
					UPDATE {s}.jobs j SET parked = false, unparked_at = clock_timestamp() FROM stuck
					WHERE j.id = ANY (ARRAY[stuck.id]) RETURNING j.queue
				)
				SELECT DISTINCT queue FROM freed ORDER BY queue`),
			Args: []any{batch},
			Rows: pgdb.ScanRows(&queues, pgx.RowTo[string]),
		})
		if err == nil {
			woken = pgdb.Union(woken, queues)
		}
		return err
	}, func(_ int64, err error) error { return err })
	return woken, err
}
