package store

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/queues"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/live/signals"
	"github.com/coppicehq/coppice/tree"
)

// running explains a running job.
func (x *explainer) running() {
	j := x.job
	x.terminating()
	o := Obstacle{Because: BecauseRunning, Since: j.StartedAt, Worker: j.WorkerID}
	var expired bool
	// Uses workers_pkey.
	if !x.queryRow([]any{&expired}, `SELECT expires_at < now() FROM {s}.workers WHERE id = $1::bigint`, int64(j.WorkerID)) || expired {
		o.Because = BecauseLost
	} else if suspect, ok := x.suspect(); ok && suspect.Most == 0 && j.StartedAt == nil {
		o = suspect
	}
	x.add(o)
}

// suspect describes the job if it is a suspect (jobs_pkey).
func (x *explainer) suspect() (o Obstacle, ok bool) {
	j := x.job
	o = Obstacle{Because: BecauseSuspect, Count: j.Lost, In: max(j.DueIn, 0), Worker: j.WorkerID}
	ok = j.Lost > 0 && x.queryRow([]any{&o.Most},
		`SELECT max_suspects FROM {s}.jobs WHERE id = $1::bigint AND max_suspects IS NOT NULL`, int64(j.ID))
	return o, ok
}

// live explains a scheduled, ready or waiting job. Definite obstacles come before those that may be transient.
func (x *explainer) live() {
	j := x.job
	x.terminating()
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
		if t := x.treeState(j.RootID); t.full() {
			x.add(Obstacle{Because: BecauseTreeFull, Count: t.running, Most: t.maxRunning})
		}
	}
	if len(x.e.Reasons) == 0 {
		x.jobsAhead()
	}
}

// terminating adds the cancellation or failure that is in progress, if any.
func (x *explainer) terminating() {
	j := x.job
	if j.Closing == "" {
		return
	}
	why := "it ends as " + j.Closing
	if j.ClosingWhy != "" {
		why += ": " + j.ClosingWhy
	}
	x.add(Obstacle{Because: BecauseClosing, Actor: j.ClosingBy, Why: why, Count: j.Pending})
}

// held finds the latest hold on the job, its tree or an enclosing branch, among the tree's newest 10,000 audit rows
// (audit_tree).
func (x *explainer) held() {
	if !x.job.Held {
		return
	}
	o := Obstacle{Because: BecauseHeld}
	x.queryRow([]any{&o.Actor, &o.Why, &o.Since}, `
		WITH RECURSIVE ancestors AS (
			SELECT id, parent_id FROM {s}.jobs WHERE id = $2::bigint
			UNION ALL
			SELECT p.id, p.parent_id FROM ancestors a CROSS JOIN LATERAL (SELECT * FROM {s}.jobs p WHERE p.id = a.parent_id OFFSET 0) p
		)
		SELECT h.actor, coalesce(h.reason, ''), h.at
		FROM (SELECT * FROM {s}.audit WHERE root_id = $1::bigint ORDER BY id DESC LIMIT 10000) h
		WHERE h.action = 'hold' AND (h.job_id = $2::bigint
			OR h.detail->>'scope' = 'tree' OR h.detail->>'scope' = 'branch' AND h.job_id IN (SELECT id FROM ancestors))
		ORDER BY h.id DESC LIMIT 1`, int64(x.job.RootID), int64(x.job.ID))
	var bulk int64
	x.queryRow([]any{&bulk}, `SELECT h.bulk_id FROM {s}.bulk_holds h
		WHERE h.job_id = $1::bigint AND (SELECT NOT hold_below FROM {s}.jobs WHERE id = $1::bigint) LIMIT 1`, int64(x.job.ID))
	if bulk != 0 {
		o = Obstacle{Because: BecauseHeld, Actor: "coppice", Why: fmt.Sprintf("bulk retry %d releases it after the last part of its tree", bulk)}
	}
	x.add(o)
}

// waiting explains a finalizer that waits.
func (x *explainer) waiting() {
	j := x.job
	if j.Closing != "" { // it ends with its last child, regardless of its policy, seal and due time
		x.children()
		return
	}
	if j.Blocked {
		x.dependencies()
	}
	x.stalled()
	x.stalledKey()
	x.children()
	if !j.Sealed && j.Kind == tree.SignalKind {
		o := Obstacle{Because: BecauseSignal}
		x.queryRow([]any{&o.Key, &o.In, &o.Since}, `SELECT `+signals.NameSQL+`,
				CASE WHEN `+signals.TimesOut+` THEN greatest(`+pgdb.NanosBetween("now()", "seal_by")+`, 1) ELSE 0 END,
				greatest(created_at, age_from)
			FROM {s}.jobs WHERE id = $1::bigint`, int64(j.ID))
		x.add(o)
	} else if !j.Sealed {
		o := Obstacle{Because: BecauseUnsealed}
		sealBy := "CASE WHEN held AND isfinite(seal_by) THEN " + jobsql.ExtendedSealBy + " ELSE seal_by END"
		// Uses jobs_pkey. It was opened by its insert, its newest attempt or a restore.
		x.queryRow([]any{&o.In, &o.Since}, `SELECT coalesce(`+pgdb.NanosBetween("now()", sealBy)+`, 0),
				greatest(created_at, age_from, started_at)
			FROM {s}.jobs WHERE id = $1::bigint`, int64(j.ID))
		x.add(o)
	}
	if j.DueIn > 0 { // its children may have settled long before
		x.add(Obstacle{Because: BecauseDue, In: j.DueIn})
	}
}

// children lists the live children that a finalizer is waiting for (jobs_tree).
func (x *explainer) children() {
	j := x.job
	if j.Pending == 0 {
		return
	}
	jobs := collect[ObstacleJob](x, `SELECT id, kind, state FROM {s}.jobs `+childrenInOrder+` LIMIT $3::integer`,
		int64(j.RootID), int64(j.ID), int32(maxObstacleJobs))
	x.add(Obstacle{Because: BecauseChildren, Count: j.Pending, Most: j.Pending + j.Completed + j.Dead + j.Cancelled + j.Removed, Jobs: jobs})
}

// scheduled explains a job that is not due yet.
func (x *explainer) scheduled() {
	j := x.job
	if j.Circuit != "" {
		o := Obstacle{Because: BecauseCircuit, In: j.DueIn, Key: j.Circuit}
		// Scans workers, which has one row per process.
		x.queryRow([]any{&o.Count, &o.Why}, `SELECT workers, error FROM (`+lease.CircuitsSQL+`) c WHERE c.queue = $1::text AND c.name = $2::text`,
			j.Queue, j.Circuit)
		x.add(o)
		return
	}
	if o, ok := x.suspect(); ok {
		x.add(o)
		return
	}
	o := Obstacle{Because: BecauseDue, In: j.DueIn, Count: j.Attempt}
	// Uses job_errors_job. An error from before the latest claim did not cause the delay: the job has since snoozed or
	// been restored.
	if j.StartedAt != nil && j.Attempt+j.Lost > 0 {
		x.queryRow([]any{&o.Why}, `SELECT `+jobsql.RedactText("error", "$3::text")+` AS error FROM {s}.job_errors
			WHERE job_id = $1::bigint AND at >= $2::timestamptz ORDER BY at DESC LIMIT 1`, int64(j.ID), *j.StartedAt, j.Queue)
	}
	x.add(o)
}

// queue adds the obstacles of the job's queue: a pause, its limit, or a missing worker or handler.
func (x *explainer) queue() {
	j := x.job
	q := x.queueStates(j.Queue)[j.Queue]
	if q.PausedAt != nil {
		o := Obstacle{Because: BecausePaused, Since: q.PausedAt, Actor: q.PausedBy, Key: j.Queue}
		x.queryRow([]any{&o.Why}, `
			SELECT coalesce(reason, '') FROM (SELECT * FROM {s}.audit ORDER BY id DESC LIMIT 10000) a
			WHERE action = 'queue_pause' AND queue = $1::text ORDER BY id DESC LIMIT 1`, j.Queue)
		x.add(o)
	}
	if j.State == tree.Ready && q.full() {
		x.add(Obstacle{Because: BecauseQueueFull, Count: q.Running, Most: q.MaxRunning, Key: j.Queue})
	}
	if j.State == tree.Waiting || j.Kind == tree.GroupKind {
		return // it needs no worker, or none yet
	}
	var serving, handling int
	x.queryRow([]any{&serving, &handling}, `
		SELECT count(*), count(*) FILTER (WHERE $2::text = ANY (CASE WHEN $3::boolean THEN finalizes ELSE kinds END)) FROM {s}.workers
		WHERE expires_at > now() AND NOT stopping AND $1::text = ANY (queues)`, j.Queue, j.Kind, j.Round > 0)
	switch {
	case serving == 0:
		x.add(Obstacle{Because: BecauseNoWorker, Key: j.Queue})
	case handling == 0 && j.Round > 0:
		x.add(Obstacle{Because: BecauseNoHandler, Key: j.Kind, Why: "Finalize"})
	case handling == 0:
		x.add(Obstacle{Because: BecauseNoHandler, Key: j.Kind, Why: "Work"})
	case j.Due || j.State == tree.Ready:
		x.reserved(handling)
	}
}

// reserved adds an obstacle if all the workers that handle the job are reserved. It scans workers, and uses jobs_pkey.
func (x *explainer) reserved(workers int) {
	j := x.job
	jobs := collect[ObstacleJob](x, `SELECT j.* FROM {s}.workers w CROSS JOIN LATERAL (
			SELECT id, kind, state FROM {s}.jobs WHERE id = w.reserved_id AND claim_seq = w.reserved_seq AND worker_id + 0 = w.id OFFSET 0) j
		WHERE reserved_at > now() - $4::bigint * interval '1 millisecond' AND expires_at > now() AND NOT stopping
			AND $1::text = ANY (queues) AND $2::text = ANY (CASE WHEN $3::boolean THEN finalizes ELSE kinds END) ORDER BY j.id`,
		j.Queue, j.Kind, j.Round > 0, pgdb.Millis(claim.MaxReservation))
	if len(jobs) >= workers {
		x.add(Obstacle{Because: BecauseReserved, Jobs: jobs[:min(len(jobs), maxObstacleJobs)]})
	}
}

// group adds the head of the job's group, if that is another job.
func (x *explainer) group() {
	j := x.job
	if head, ok := x.groupHeads(j.GroupKey)[j.GroupKey]; ok && head.ID != j.ID {
		x.add(Obstacle{Because: BecauseGroup, Key: j.GroupKey, Jobs: []ObstacleJob{head.ObstacleJob}})
	}
}

// limit adds an obstacle if the job's limit has no capacity or token.
func (x *explainer) limit() {
	if l := x.limitStates(x.job.LimitKey)[x.job.LimitKey]; l.blocks() {
		x.add(Obstacle{Because: BecauseLimit, Key: l.Key, Count: l.Running, Most: l.MaxRunning, In: l.NextToken})
	}
}

// locked identifies a transaction that has kept the job locked for a second or more, so that claims skip it. Coppice's
// own transactions take milliseconds.
func (x *explainer) locked() {
	o := Obstacle{Because: BecauseLocked}
	var pid int
	if x.queryRow([]any{&pid, &o.Actor, &o.Since}, jobsql.LockerSQL, int64(x.job.ID), 1.0) {
		if pid != 0 {
			o.Key = strconv.Itoa(pid)
		}
		x.add(o)
	}
}

// jobsAhead counts the jobs ahead of an unblocked job (jobs_ready, jobs_keyed). In a fair queue, those of its priority count
// only if they are of its share (jobs_pkey, the queue's index). Each subquery has an upper bound on a single column, because a
// row comparison would not end the index scan.
func (x *explainer) jobsAhead() {
	const ready = `j.queue = $1::text AND j.state = 'ready' AND NOT j.held AND `
	j := x.job
	o := Obstacle{Because: BecauseTurn}
	args := []any{j.Queue, int16(j.Priority), j.RunAt, int64(j.ID), int32(maxJobsAhead)}
	all := []string{
		ready + `j.group_key IS NULL AND j.limit_key IS NULL`, ready + `NOT j.parked AND (j.group_key IS NOT NULL OR j.limit_key IS NOT NULL)`,
	}
	peers := all
	var share int64
	var r queues.ShareRow
	if x.queryRow([]any{&share, &r.Type, &r.Key, &r.RootID, &r.BulkID}, `SELECT s.share, `+queues.ShareIdentity+`
		FROM {s}.jobs j CROSS JOIN LATERAL (SELECT `+jobsql.Share+` AS share) s WHERE j.id = $1::bigint
		AND `+queues.IsFair("j.queue"), int64(j.ID)) {
		o.Key, args = r.Name(), append(args, share)
		peers = []string{jobsql.InFairIndex(j.Queue) + ` AND ` + jobsql.Share + ` = $6::bigint`}
	}
	var parts []string
	count := func(indexes []string, before string) {
		for _, index := range indexes {
			parts = append(parts, `(SELECT FROM {s}.jobs j WHERE `+index+` AND `+before+` LIMIT $5::integer)`)
		}
	}
	count(all, `j.priority < $2::smallint`)
	count(peers, `j.priority = $2::smallint AND j.run_at < $3::timestamptz`)
	count(peers, `j.priority = $2::smallint AND j.run_at = $3::timestamptz AND j.id < $4::bigint`)
	x.queryRow([]any{&o.Count}, `SELECT count(*) FROM (`+strings.Join(parts, ` UNION ALL `)+` LIMIT $5::integer) AS before`, args...)
	x.add(o)
}
