package waits

import (
	"context"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/signals"
	"github.com/coppicehq/coppice/internal/store/periods/needs"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/tree"
)

// These bound a graph. Beyond them, its counts are lower bounds.
const (
	maxWaiting = 20_000  // steps from which the search starts
	maxRows    = 200_000 // of jobs, and of edges
	maxRounds  = 20      // each of which reads the runs that the one before has found
)

// Reader reads the node that has the schedules.
type Reader struct {
	DB *pgdb.DB
	// Queues are the only ones of which the caller may learn anything. Nil means all.
	Queues []string
}

func (r Reader) allows(queues ...string) bool {
	return r.Queues == nil || !slices.ContainsFunc(queues, func(q string) bool { return q != "" && !slices.Contains(r.Queues, q) })
}

// jobRow is a live or dead root or step of a run.
type jobRow struct {
	standing.WaitingJob
	queue          string
	scheduleQueues []string
	key            string
	after          []string

	dead, stalled, optional bool
	failedFast              bool    // the job that decides how it goes on
	ahead                   tree.ID // a stalled run that keeps its own from its turn
}

const (
	// waitingSQL reads the first entries of need_steps_waiting.
	waitingSQL = `SELECT root_id FROM {s}.need_steps WHERE waiting_since IS NOT NULL ORDER BY root_id LIMIT $1::integer`

	// runPeriod names the period of run r, and joinCurrent finds its record p if r is its current run.
	runPeriod   = `coalesce(r.value, r.named_value, '')`
	joinCurrent = ` LEFT JOIN LATERAL (SELECT * FROM {s}.periods p WHERE (p.schedule, p.starts_at, p.position, p.kind) =
		(r.schedule, r.starts_at, r.position, r.kind) AND p.root_id = r.root_id OFFSET 0) p ON true `
	// stalledAhead is the stalled run behind which the other runs of schedule c wait. It uses periods_attention.
	stalledAhead = `(SELECT root_id FROM {s}.periods WHERE schedule = c.name AND state = 'stalled'
		AND NOT c.continue_on_failure AND c.on_overlap IN ('skip', 'queue', 'wait') ORDER BY starts_at LIMIT 1)`

	jobColumns = `id, child_key, kind, queue, state, held, hold_below, meta, pending, dead,
		(dead > 0 AND stalled_at IS NOT NULL) AS stalled, ` + jobsql.Blocked + ` AS blocked, ` + signals.NameSQL + ` AS signal`
	liveJobs  = `SELECT ` + jobColumns + `, false AS failed_fast, false AS undecided FROM {s}.jobs WHERE `
	deadJobs  = `SELECT ` + jobColumns + `, reason = 'fail_fast' AS failed_fast, effect IS NOT NULL AS undecided FROM {s}.dead_jobs WHERE `
	belowRoot = `root_id = u.root AND parent_id BETWEEN u.root AND u.root ORDER BY parent_id, id LIMIT 5000`
	belowPath = `root_id = u.root AND parent_id BETWEEN path.id AND path.id ORDER BY parent_id, id LIMIT 50`

	// leafSQL descends from step j, each time to the most notable of the first children (jobs_tree, dead_jobs_tree).
	leafSQL = `WITH RECURSIVE path AS (
		SELECT j.*
		UNION ALL SELECT c.* FROM path CROSS JOIN LATERAL (
			SELECT * FROM ((` + deadJobs + `(path.stalled OR path.failed_fast) AND ` + belowPath + `) UNION ALL (` + liveJobs + belowPath + `)) c
			WHERE path.id <> u.root AND path.pending + path.dead > 0 AND NOT path.blocked
			ORDER BY state <> 'dead', failed_fast, NOT stalled, blocked, NOT held, signal = '', state <> 'running', id LIMIT 1) c
	) SELECT * FROM path ORDER BY id DESC LIMIT 1`

	// jobsSQL reads the unfinished roots $1 and their unfinished steps, by the primary keys and the indexes of trees.
	jobsSQL = `SELECT u.schedule, u.period, CASE WHEN j.id = u.root THEN '' ELSE coalesce(j.child_key, j.kind) END, j.id, u.root, j.queue, u.queues,
		coalesce(j.child_key, ''), (SELECT ` + jobsql.After + ` FROM (SELECT j.meta) m WHERE j.blocked), j.state = 'dead', j.stalled, j.blocked,
		(SELECT ` + jobsql.IsOptional + ` FROM (SELECT j.meta) m WHERE j.state = 'dead') IS TRUE,
		(SELECT waiting_since FROM {s}.need_steps WHERE job_id = j.id) IS NOT NULL, u.given_up, u.awaits_turn AND NOT l.hold_below,
		coalesce((SELECT ` + stalledAhead + ` FROM {s}.schedules c WHERE name = u.schedule AND u.awaits_turn AND l.held), 0),
		l.id, l.state, l.queue, l.signal, l.failed_fast, l.undecided, l.held,
		l.state IN ('ready', 'scheduled') AND (SELECT paused_at FROM {s}.queues WHERE name = l.queue) IS NOT NULL,
		l.state IN ('ready', 'scheduled') AND l.kind <> '` + tree.GroupKind + `' AND (SELECT true FROM {s}.workers w
			WHERE w.id > 0 AND expires_at > now() AND NOT stopping AND l.queue = ANY (w.queues) AND l.kind = ANY (w.kinds || w.finalizes) LIMIT 1) IS NULL
	FROM (SELECT u.root, r.schedule, ` + runPeriod + ` AS period, p.given_up_at IS NOT NULL AS given_up,
			(SELECT queues FROM {s}.schedules WHERE name = r.schedule),
			(SELECT true FROM {s}.schedule_waits WHERE schedule = r.schedule AND root_id = u.root) IS TRUE AS awaits_turn
		FROM unnest($1::bigint[]) AS u(root) CROSS JOIN LATERAL (SELECT * FROM {s}.period_runs WHERE root_id = u.root OFFSET 0) r` + joinCurrent + `OFFSET 0) u
	CROSS JOIN LATERAL (` + liveJobs + `id = u.root UNION ALL ` + deadJobs + `id = u.root
		UNION ALL (` + liveJobs + belowRoot + `) UNION ALL (` + deadJobs + belowRoot + `) OFFSET 0) j
	CROSS JOIN LATERAL (` + leafSQL + `) l LIMIT $2::integer`
)

func (j *jobRow) targets() []any {
	return []any{
		&j.Schedule, &j.Period, &j.Step, &j.Job, &j.Tree, &j.queue, &j.scheduleQueues, &j.key, &j.after, &j.dead, &j.stalled, &j.Blocked,
		&j.optional, &j.Waits, &j.GivenUp, &j.AwaitsTurn, &j.ahead,
		&j.Leaf, &j.State, &j.LeafQueue, &j.Signal, &j.failedFast, &j.IsUndecided, &j.Held, &j.Paused, &j.LacksWorkers,
	}
}

// unmetRow is a step or run that has not completed, with the steps that need it.
type unmetRow struct {
	standing.UnmetNeed
	waiting []int64

	ahead            tree.ID  // a stalled run behind which its own waits
	outdatedByQueues []string // of the schedule of OutdatedBy; nil: it is gone
	hasBackfill      bool     // its schedule has an unfinished one, which rules out another
}

// joinUpstream finds the record up and the step us that edge e needs. Of several steps with the name, an unfinished one counts.
const joinUpstream = ` LEFT JOIN LATERAL (SELECT * FROM {s}.periods p
		WHERE (p.schedule, p.starts_at, p.position, p.kind) = (e.upstream, e.starts_at, e.position, e.kind) OFFSET 0) up ON true
	LEFT JOIN LATERAL (SELECT job_id, state FROM {s}.period_steps WHERE root_id = up.root_id AND name = e.step
		ORDER BY state IN ('completed', 'skipped'), state = 'pending' LIMIT 1) us ON true `

// upstreamColumns is the [tree.StepRef] of what edge e needs.
const upstreamColumns = `e.upstream, coalesce(e.value, ''), e.step, coalesce(CASE WHEN e.step = '' THEN up.root_id END, us.job_id, 0), coalesce(up.root_id, 0)`

// neverRan is true if the period of edge e would have a record had it run: it is within the default retention of records, $3, and later than
// all that schedule c has forgotten or ran before it kept records. A schedule does not remember which plain ticks it has forgotten, so only
// those from before its creation count. If a backfill has run one of them after all, the advised backfill does not repeat it.
const neverRan = `((e.kind <> 'tick' OR e.tick < c.created_at) AND e.tick > now() - $3::interval AND e.starts_at > coalesce(c.expired_through, '-infinity')
	AND extract(epoch FROM e.tick) * 1e6 > ALL (coalesce(c.covered_before, '{}'))) IS TRUE`

// outlasts is true if edge e is not due in schedule c, and the tick that waits for it has been followed by another. A need with offsets has
// asked for that. It uses the primary keys.
const outlasts = `CASE WHEN e.tick > now() + c.clock_offset_us * interval '1 microsecond' THEN (SELECT true FROM {s}.need_steps s
	CROSS JOIN LATERAL (SELECT * FROM {s}.period_runs WHERE root_id = s.root_id OFFSET 0) w
	WHERE s.job_id = e.job_id AND w.cause = 'tick' AND NOT (s.declared::jsonb -> e.need) ?| '{from,to}' AND (SELECT true FROM {s}.periods p
		WHERE p.schedule = w.schedule AND (p.starts_at, p.position) > (w.starts_at, w.position) AND p.tick < e.tick LIMIT 1)) END IS TRUE`

// unmetSQL reads the edges of the blocked jobs $1 by the primary keys. Many steps need the same, so it examines only one edge of each
// such group. Steps that wait for a request are a group apart, since the same need is met for others. A group that is met has no row.
const unmetSQL = `SELECT ` + upstreamColumns + `, g.jobs, coalesce(e.problem, ''), e.tick,
	coalesce(up.state, ''), coalesce(up.reason, ''), coalesce(us.state, (SELECT 'unlisted' FROM {s}.period_steps WHERE root_id = up.root_id OFFSET 999 LIMIT 1), ''),
	up.given_up_at IS NOT NULL,
	coalesce(asked.source, ''), coalesce(asked.bulk, 0), asked.paused IS TRUE,
	coalesce(CASE WHEN up.state = 'queued' OR up.reason = 'overlap' OR (up.state IS NULL AND e.tick BETWEEN c.cursor_at AND now())
			OR asked.source IN ('backfill', 'trigger')
		THEN ` + stalledAhead + ` END, 0),
	c.queues, c.removed_at IS NOT NULL, c.paused_at IS NOT NULL, c.overdue IS TRUE, (c.cron = '@manual') IS TRUE,
	(e.tick <= now() + c.clock_offset_us * interval '1 microsecond') IS TRUE, (e.tick <= c.cursor_at) IS TRUE, ` + neverRan + `,
	` + outlasts + `,
	` + jobsql.HasUnfinishedBackfill + `,
	(c.backfill ->> 'finished_at' IS NULL AND e.tick BETWEEN (c.backfill ->> 'from')::timestamptz AND (c.backfill ->> 'to')::timestamptz) IS TRUE,
	us.job_id IS NOT NULL OR e.step = '' OR strpos(coalesce(c.job::text, ''), to_json(e.step)::text) > 0,
	coalesce((SELECT d ->> 'name' FROM json_array_elements(c.params) d WHERE c.cron = '@manual' AND coalesce(d ->> 'date', d ->> 'time') <> '' LIMIT 1), ''),
	coalesce((SELECT d ->> 'name' FROM json_array_elements(c.params) d WHERE num_nonnulls(d ->> 'default', d ->> 'date', d ->> 'time') = 0 LIMIT 1), ''),
	coalesce(o.upstream, ''), coalesce(o.value, ''), (SELECT queues FROM {s}.schedules WHERE name = o.upstream AND removed_at IS NULL),
	` + obstacleColumns + `
FROM (SELECT array_agg(job_id) AS jobs, min(ARRAY[job_id, number]) AS sample FROM (
		SELECT e.*, e.own AND e.step = s.name AS itself, s.is_repair AND EXISTS (SELECT FROM ` + standing.AwaitedRequests + `) AS awaits_request
		FROM unnest($1::bigint[]) AS u(job)
		CROSS JOIN LATERAL (SELECT name, (SELECT NOT ` + period.IsRegular + ` FROM {s}.period_runs r WHERE root_id = s.root_id) AS is_repair
			FROM {s}.need_steps s WHERE job_id = u.job AND released_at IS NULL OFFSET 0) s
		CROSS JOIN LATERAL (SELECT * FROM {s}.need_edges WHERE job_id = u.job AND waived_at IS NULL OFFSET 0) e LIMIT $2::integer) e
	GROUP BY upstream, starts_at, position, kind, step, problem, own, itself, awaits_request) g
CROSS JOIN LATERAL (SELECT * FROM {s}.need_edges e WHERE job_id = g.sample[1] AND number = g.sample[2] AND ` + needs.Unmet + ` OFFSET 0) e` + joinUpstream + `
LEFT JOIN LATERAL (SELECT * FROM ` + standing.AwaitedRequests + ` ORDER BY paused DESC LIMIT 1) asked ON true
LEFT JOIN LATERAL (SELECT *, ` + jobsql.ScheduleOverdue + ` AS overdue FROM {s}.schedules WHERE name = e.upstream OFFSET 0) c ON true
LEFT JOIN LATERAL (SELECT * FROM {s}.period_runs WHERE root_id = up.root_id OFFSET 0) r ON true
LEFT JOIN LATERAL (SELECT * FROM {s}.outdated_need({name}, up.root_id, e.step)
	WHERE coalesce(us.state, up.state) IN ('completed', 'skipped') AND NOT r.undone OFFSET 0) o ON true
ORDER BY e.starts_at, e.upstream, e.step`

// moreEdgesSQL reports whether the jobs $1 have more than $2 entries in need_edges_pkey.
const moreEdgesSQL = `SELECT EXISTS (SELECT FROM {s}.need_edges WHERE job_id = ANY ($1::bigint[]) OFFSET $2::integer)`

func (u *unmetRow) targets() []any {
	return append([]any{
		&u.Schedule, &u.Period, &u.Step, &u.Job, &u.Tree, &u.waiting, &u.Problem, &u.Tick, &u.State, &u.Reason, &u.StepState, &u.GivenUp,
		&u.Request.Source, &u.Request.Bulk, &u.Request.Paused,
		&u.ahead, &u.Queues, &u.Removed, &u.Paused, &u.Overdue, &u.Manual, &u.Due, &u.Handled, &u.NeverRan, &u.Outlasts,
		&u.hasBackfill, &u.Backfilling, &u.Declared, &u.Param, &u.RequiredParam, &u.OutdatedBy.Schedule, &u.OutdatedBy.Period, &u.outdatedByQueues,
	}, obstacleTargets(&u.Run)...)
}

// snapshot holds the rows of a graph.
type snapshot struct {
	jobs    []jobRow
	unmet   []unmetRow
	partial bool
}

// readGraph reads some runs, the runs with waiting steps if all is set, and the runs that those wait for.
func (r Reader) readGraph(ctx context.Context, roots []tree.ID, all bool) (*graph, error) {
	var s snapshot
	err := pgdb.Pipeline(ctx, r.DB, pgdb.TxOptions{Snapshot: true, PoolWait: pgdb.ShortPoolWait}, func(tx pgdb.Tx) (err error) {
		s = snapshot{}
		next := slices.Clone(roots)
		seen := map[tree.ID]bool{0: true}
		for round := 0; round < maxRounds && len(s.jobs) < maxRows; round++ {
			if (all && round == 0) || (!all && round == maxRounds/2) { // a long chain costs less in one piece
				if next, err = s.addWaiting(ctx, r.DB, tx, next); err != nil {
					return err
				}
			}
			var fresh []int64
			for _, root := range next {
				if !seen[root] {
					seen[root] = true
					fresh = append(fresh, int64(root))
				}
			}
			if fresh == nil {
				return nil
			}
			if next, err = s.readRuns(ctx, r.DB, tx, fresh); err != nil {
				return err
			}
		}
		s.partial = true
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read the steps that wait for needs: %w", r.DB.ExplainMissing(err))
	}
	r.checkBackfills(ctx, s.unmet)
	return r.newGraph(s), nil
}

func (s *snapshot) addWaiting(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []tree.ID) ([]tree.ID, error) {
	var root tree.ID
	err := pgdb.QueryTx(ctx, tx, db.SQL(waitingSQL), []any{int32(maxWaiting)}, pgdb.ScanEach([]any{&root}, func() { roots = append(roots, root) }))
	s.partial = s.partial || len(roots) >= maxWaiting
	return roots, err
}

// readRuns adds runs, and returns those that they wait for.
func (s *snapshot) readRuns(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []int64) (needed []tree.ID, err error) {
	var j jobRow
	var blocked []int64
	err = pgdb.QueryTx(ctx, tx, db.SQL(jobsSQL), []any{roots, int32(maxRows - len(s.jobs))}, pgdb.ScanEach(j.targets(), func() {
		s.jobs = append(s.jobs, j)
		needed = append(needed, j.ahead)
		if j.Blocked && !j.failedFast {
			blocked = append(blocked, int64(j.Job))
		}
	}))
	if err != nil || blocked == nil {
		return needed, err
	}
	var more bool
	args := []any{blocked, int32(maxRows)}
	if err := pgdb.Queue(ctx, tx, db.SQL(moreEdgesSQL), args, pgdb.ScanTxRow(&more)); err != nil {
		return nil, err
	}
	var u unmetRow
	err = pgdb.QueryTx(ctx, tx, db.SQL(unmetSQL), append(args, period.DefaultRetention), pgdb.ScanEach(u.targets(), func() {
		s.unmet = append(s.unmet, u)
		needed = append(needed, u.Tree, u.ahead)
	}))
	s.partial = s.partial || more
	return needed, err
}
