package store

import (
	"strconv"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/lease"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

func (x *explainer) running() {
	j := x.job
	x.closing()
	o := Obstacle{Because: BecauseRunning, Since: j.StartedAt, Worker: j.WorkerID}
	var over bool
	// By workers_pkey.
	if !x.one([]any{&over}, `SELECT expires_at < now() FROM {s}.workers WHERE id = $1::bigint`, int64(j.WorkerID)) || over {
		o.Because = BecauseLost
	}
	x.add(o)
}

// live explains a scheduled, ready or waiting job. Definite obstacles come before those that may be transient.
func (x *explainer) live() {
	j := x.job
	x.closing()
	x.held()
	if j.State == tree.Waiting {
		x.waiting()
	}
	if j.State == tree.Scheduled && !j.Due {
		x.scheduled()
	}
	x.queue()
	if j.Due || j.State == tree.Ready {
		x.locked()
	}
	if j.Due { // listed after anything that prevents the claim that would make it ready
		x.add(Obstacle{Because: BecauseComeDue})
	}
	if j.State == tree.Ready {
		x.group()
		x.limit()
	}
	if len(x.e.Reasons) == 0 {
		x.turn()
	}
}

func (x *explainer) closing() {
	if j := x.job; j.Closing != "" {
		x.add(Obstacle{Because: BecauseClosing, Actor: j.ClosingBy, Why: closingWords(j.Closing, j.ClosingWhy), Count: j.Pending})
	}
}

func closingWords(as, why string) string {
	if why == "" {
		return "it ends as " + as
	}
	return "it ends as " + as + ": " + why
}

// held finds the latest hold on the job, its tree or an enclosing branch, among the tree's newest 10,000 audit rows
// (audit_tree).
func (x *explainer) held() {
	if !x.job.Held {
		return
	}
	o := Obstacle{Because: BecauseHeld}
	x.one([]any{&o.Actor, &o.Why, &o.Since}, `
		WITH RECURSIVE above AS (
			SELECT id, parent_id FROM {s}.jobs WHERE id = $2::bigint
			UNION ALL
			SELECT p.id, p.parent_id FROM above a CROSS JOIN LATERAL (SELECT * FROM {s}.jobs p WHERE p.id = a.parent_id OFFSET 0) p
		)
		SELECT h.actor, coalesce(h.reason, ''), h.at
		FROM (SELECT * FROM {s}.audit WHERE root_id = $1::bigint ORDER BY id DESC LIMIT 10000) h
		WHERE h.action = 'hold' AND (h.job_id = $2::bigint
			OR h.detail->>'scope' = 'tree' OR h.detail->>'scope' = 'branch' AND h.job_id IN (SELECT id FROM above))
		ORDER BY h.id DESC LIMIT 1`, int64(x.job.RootID), int64(x.job.ID))
	x.add(o)
}

// waiting explains a finalizer that waits.
func (x *explainer) waiting() {
	j := x.job
	if j.Closing != "" { // it ends with its last child, regardless of its policy, seal and due time
		x.children()
		return
	}
	x.stalled()
	x.children()
	if !j.Sealed {
		o := Obstacle{Because: BecauseUnsealed}
		// By jobs_pkey. It was opened by its insert, its newest attempt or a restore.
		x.one([]any{&o.In, &o.Since}, `SELECT coalesce(`+pgdb.NanosBetween("now()", "CASE WHEN held AND isfinite(seal_by) THEN "+jobsql.ExtendedSealBy+" ELSE seal_by END")+`, 0),
				greatest(created_at, age_from, started_at)
			FROM {s}.jobs WHERE id = $1::bigint`, int64(j.ID))
		x.add(o)
	}
	if j.DueIn > 0 { // its children may have settled long before
		x.add(Obstacle{Because: BecauseDue, In: j.DueIn})
	}
}

// children lists the live children that a finalizer is waiting for.
func (x *explainer) children() {
	j := x.job
	if j.Pending > 0 {
		// By jobs_tree.
		x.add(Obstacle{Because: BecauseChildren, Count: j.Pending, Most: j.Pending + j.Completed + j.Dead + j.Cancelled + j.Removed, Jobs: x.jobs(`
			SELECT id, kind, state FROM {s}.jobs `+childrenInOrder+` LIMIT $3::integer`,
			int64(j.RootID), int64(j.ID), int32(explainJobs))})
	}
}

// handlerOf names the handler that a job needs, as package engine registers it.
func handlerOf(finalizes bool) string {
	if finalizes {
		return "Finalize"
	}
	return "Work"
}

func (x *explainer) scheduled() {
	j := x.job
	if j.Circuit != "" {
		o := Obstacle{Because: BecauseCircuit, In: j.DueIn, Key: j.Circuit}
		// Scans workers, which has one row per process.
		x.one([]any{&o.Count, &o.Why}, `SELECT workers, error FROM (`+lease.CircuitsSQL+`) c WHERE c.queue = $1::text AND c.name = $2::text`, j.Queue, j.Circuit)
		x.add(o)
		return
	}
	o := Obstacle{Because: BecauseDue, In: j.DueIn, Count: j.Attempt}
	// Uses job_errors_job. An error from before the latest claim did not cause the delay: the job has since snoozed or
	// been restored.
	if j.StartedAt != nil && j.Attempt+j.Lost > 0 {
		x.one([]any{&o.Why}, `SELECT `+jobsql.RedactText("error", "$3::text")+` AS error FROM {s}.job_errors WHERE job_id = $1::bigint AND at >= $2::timestamptz
			ORDER BY at DESC LIMIT 1`, int64(j.ID), *j.StartedAt, j.Queue)
	}
	x.add(o)
}

// queue adds the obstacles of the job's queue: a pause, its limit, or a missing worker or handler.
func (x *explainer) queue() {
	j := x.job
	var pausedAt *time.Time
	var by string
	var most, running int
	// Uses queues_pkey. Running jobs are counted per worker (jobs_running), and only if there is a limit.
	x.one([]any{&pausedAt, &by, &most, &running}, `
		SELECT q.paused_at, coalesce(q.paused_by, '') AS paused_by, coalesce(q.max_running, 0), CASE WHEN q.max_running IS NULL THEN 0 ELSE (
			SELECT coalesce(sum((SELECT count(*) FROM {s}.jobs r WHERE r.state = 'running' AND r.worker_id = w.id AND r.queue = q.name)), 0)
			FROM {s}.workers w)::integer END
		FROM {s}.queues q WHERE q.name = $1::text`, j.Queue)
	if pausedAt != nil {
		o := Obstacle{Because: BecausePaused, Since: pausedAt, Actor: by, Key: j.Queue}
		x.one([]any{&o.Why}, `
			SELECT coalesce(reason, '') FROM (SELECT * FROM {s}.audit ORDER BY id DESC LIMIT 10000) a
			WHERE action = 'queue_pause' AND queue = $1::text ORDER BY id DESC LIMIT 1`, j.Queue)
		x.add(o)
	}
	if j.State == tree.Ready && most > 0 && running >= most {
		x.add(Obstacle{Because: BecauseQueueFull, Count: running, Most: most, Key: j.Queue})
	}
	if j.State == tree.Waiting {
		return // whether anybody serves it does not matter yet
	}
	var serve, handle int
	x.one([]any{&serve, &handle}, `
		SELECT count(*), count(*) FILTER (WHERE $2::text = ANY (CASE WHEN $3::boolean THEN finalizes ELSE kinds END)) FROM {s}.workers
		WHERE expires_at > now() AND NOT stopping AND $1::text = ANY (queues)`, j.Queue, j.Kind, j.Round > 0)
	switch {
	case x.err != nil:
	case serve == 0:
		x.add(Obstacle{Because: BecauseNoWorker, Key: j.Queue})
	case handle == 0:
		x.add(Obstacle{Because: BecauseNoHandler, Key: j.Kind, Why: handlerOf(j.Round > 0)})
	}
}

// group names the job of the group that comes first (jobs_group).
func (x *explainer) group() {
	j := x.job
	if j.GroupKey == "" {
		return
	}
	first := x.jobs(`SELECT h.* FROM (SELECT $1::text AS group_key) j CROSS JOIN LATERAL (SELECT f.id, f.kind, f.state `+jobsql.FromGroupHead+`) h`, j.GroupKey)
	if len(first) > 0 && first[0].ID != j.ID {
		x.add(Obstacle{Because: BecauseGroup, Key: j.GroupKey, Jobs: first})
	}
}

// tokenIn is the time until limit l has a rate token, or zero if it has one or needs none.
const tokenIn = `CASE WHEN l.rate > 0 THEN (least(greatest(1 - ` + jobsql.BucketTokens + `, 0) / l.rate, ` + pgdb.MaxSeconds + `) * 1000000000)::bigint ELSE 0 END`

// limit adds an obstacle if the job's limit has no capacity or token (limits_pkey, jobs_limit_running).
func (x *explainer) limit() {
	j := x.job
	if j.LimitKey == "" {
		return
	}
	o := Obstacle{Because: BecauseLimit, Key: j.LimitKey}
	found := x.one([]any{&o.Most, &o.Count, &o.In}, `
		SELECT coalesce(l.max_running, 0), (SELECT count(*) FROM {s}.jobs r WHERE r.limit_key = l.key AND r.state = 'running'),
			`+tokenIn+`
		FROM {s}.limits l WHERE l.key = $1::text`, j.LimitKey)
	if found && (o.Most > 0 && o.Count >= o.Most || o.In > 0) {
		x.add(o)
	}
}

// locked identifies a transaction that has kept the job locked for a second or more, so that claims skip it. Coppice's
// own transactions take milliseconds.
func (x *explainer) locked() {
	o := Obstacle{Because: BecauseLocked}
	var pid int
	if x.one([]any{&pid, &o.Actor, &o.Since}, jobsql.LockerSQL, int64(x.job.ID), 1.0) {
		if pid != 0 {
			o.Key = strconv.Itoa(pid)
		}
		x.add(o)
	}
}

// turn counts the jobs ahead of an unblocked job (jobs_ready, jobs_keyed). Each subquery has an upper bound on a single
// column, because a row comparison would not end the index scan (see deadletter.deadPart).
func (x *explainer) turn() {
	const ready = `(SELECT FROM {s}.jobs b WHERE b.queue = $1::text AND b.state = 'ready' AND NOT b.held AND `
	var parts []string
	for _, kind := range []string{`b.group_key IS NULL AND b.limit_key IS NULL`, `NOT b.parked AND (b.group_key IS NOT NULL OR b.limit_key IS NOT NULL)`} {
		for _, before := range []string{
			`b.priority < $2::smallint`, `b.priority = $2::smallint AND b.run_at < $3::timestamptz`,
			`b.priority = $2::smallint AND b.run_at = $3::timestamptz AND b.id < $4::bigint`,
		} {
			parts = append(parts, ready+kind+` AND `+before+` LIMIT $5::integer)`)
		}
	}
	j := x.job
	o := Obstacle{Because: BecauseTurn}
	x.one([]any{&o.Count}, `SELECT count(*) FROM (`+strings.Join(parts, ` UNION ALL `)+` LIMIT $5::integer) AS before`,
		j.Queue, int16(j.Priority), j.RunAt, int64(j.ID), int32(explainTurn))
	x.add(o)
}
