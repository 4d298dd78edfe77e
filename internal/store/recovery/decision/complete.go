package decision

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/periods/once"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// ErrBadResult is wrapped by the error returned for a result that cannot be stored.
var ErrBadResult = errors.New("invalid result")

// completingSQL disables the trigger missing_dead_child until the transaction ends.
const completingSQL = `SELECT set_config('coppice.completing', 'true', true)`

// rewindSQL resets the checkpoints of the locked parents $1, which could resume past a new result. It uses the primary keys.
const rewindSQL = `WITH u AS (SELECT unnest($1::bigint[]) AS id),
	live AS (UPDATE {s}.jobs p SET checkpoint = round_checkpoint FROM u WHERE p.id = ANY (ARRAY[u.id]))
	UPDATE {s}.dead_jobs p SET checkpoint = round_checkpoint FROM u WHERE p.id = ANY (ARRAY[u.id])`

// latestKey is the dedup key of dead letter p, unless a later one has it too: the completion would supersede that one. It uses
// the index of dropped keys.
const latestKey = `CASE WHEN p.dropped_key IS NOT NULL THEN nullif(p.dropped_key, (SELECT d.dropped_key FROM {s}.dead_jobs d
	WHERE d.dropped_key IS NOT NULL AND (d.dropped_key, d.failed_at, d.id) > (p.dropped_key, p.failed_at, p.id)
	ORDER BY d.dropped_key, d.failed_at, d.id LIMIT 1)) END`

// completeSQL moves the dead letters $1 to the history as completed by $4, with the results $6 for the kinds $5. The parents $2 count
// $3 children each as completed, and a trigger unblocks the dependents. It uses the primary keys; all jobs are locked.
var completeSQL = sync.OnceValue(func() string {
	return `WITH entries AS (
		DELETE FROM {s}.dead_jobs d USING (SELECT unnest($1::bigint[]) AS id) u WHERE d.id = ANY (ARRAY[u.id])
		RETURNING d.*, nullif(($6::text[])[array_position($5::text[], d.kind)], 'null')::json AS result
	), ended AS (
		INSERT INTO {s}.history (` + jobsql.JobColumns + `, worker_id, app_version, state, dedup_key, actor, result)
		SELECT ` + jobsql.JobColumnsWith(map[string]string{
		"meta": jobsql.EndedMeta, "bulk_id": `NULL`, "sealed": `true`, "closing": `NULL`, "closing_by": `NULL`, "closing_why": `NULL`,
		"effect": jobsql.NamedEffects, "round": jobsql.ShownRound, "blocked_on": `NULL`,
	}) + `, worker_id, app_version, 'completed', ` + latestKey + `, $4::text, result
		FROM entries p WHERE coalesce(keep_ms > 0, (SELECT history_retention > interval '0' FROM {s}.queues WHERE name = p.queue), true)
	), deleted_results AS (
		DELETE FROM {s}.results r USING entries g WHERE g.round > 0 AND r.parent_id = ANY (ARRAY[g.id])
	), ` + deadletter.LeaveParentsSQL("completed", `$2::bigint[], $3::integer[]`) + `
	INSERT INTO {s}.results (parent_id, child_id, round, kind, child_key, value, outcome)
	SELECT parent_id, id, coalesce(parent_round, 1), kind, child_key, result, CASE WHEN child_key IS NOT NULL THEN 'completed' END
	FROM entries WHERE parent_id IS NOT NULL AND (result IS NOT NULL OR child_key IS NOT NULL)`
})

// Complete ends dead letters as if their handlers had returned result. Errors: [ErrBadResult].
func Complete(ctx context.Context, db *pgdb.DB, r Request, result []byte, by storetype.By) (Result, error) {
	result = bytes.TrimSpace(result)
	if !json.Valid(result) || payload.IsEncrypted(result) {
		return Result{}, fmt.Errorf("%w: expected unencrypted JSON, or null for none", ErrBadResult)
	}
	if err := validate.JSON(result, tree.MaxResultBytes); err != nil {
		return Result{}, fmt.Errorf("%w: %w", ErrBadResult, err)
	}
	plaintext := !db.Cipher().Encrypts() && string(result) != "null"
	var outliving map[int64]bool
	decide := func(ctx context.Context, b *batch) error {
		reruns, err := unfinishedReruns(ctx, b)
		if err != nil {
			return err
		}
		if err := clearMetDependencies(ctx, b); err != nil {
			return err
		}
		if outliving, err = findOutliving(ctx, b); err != nil {
			return err
		}
		answered, err := answeredElsewhere(ctx, b)
		if err != nil {
			return err
		}
		asking := b.countUndecided() - len(answered)
		decideComplete(b, plaintext, reruns, answered, outliving)
		b.Undecided = b.countUndecided()
		b.LeftUndecided = asking - b.Undecided
		assessed, err := gate.Resume(ctx, db, b.tx, gate.Complete, b.scheduledEntries()...)
		b.Outlook = assessed
		return cmp.Or(err, assessed.Admit(r.Strict && !r.DryRun))
	}
	apply := func(ctx context.Context, b *batch) error { return applyComplete(ctx, b, result, outliving) }
	predict := func(ctx context.Context, b *batch) (err error) {
		b.Affected, err = deadletter.AffectedByCompletion(ctx, db, b.tx, b.ids())
		return err
	}
	return operation{action: endstate.Complete, table: deadTable, decide: decide, apply: apply, predict: predict}.run(ctx, db, r, by)
}

func (b *batch) countUndecided() int {
	return len(pgdb.Without(b.entries, func(e entry) bool { return !e.undecided }))
}

// scheduledEntries returns the entries that belong to runs of schedules.
func (b *batch) scheduledEntries() (jobs []gate.Job) {
	scheduled := pgdb.SetOf(b.scheduled)
	for _, e := range b.entries {
		if scheduled[e.root] {
			jobs = append(jobs, gate.Job{ID: tree.ID(e.id), Parent: tree.ID(e.parent), Tree: tree.ID(e.root)})
		}
	}
	return jobs
}

// dependenciesMetSQL lists those of the blocked dead letters $1 that a retry would start at once, because their dependencies have
// completed. It uses the primary keys and the index of the results' keys. The lock on the parent protects its results.
const dependenciesMetSQL = `SELECT u.id FROM unnest($1::bigint[]) AS u(id) WHERE (
	SELECT ` + jobsql.BlockedLeaf + ` AND NOT (` + jobsql.HasNeeds + `) AND ` + jobsql.Conditions + ` IS NULL
		AND (SELECT closing IS NULL AND NOT ` + jobsql.Blocked + ` FROM {s}.jobs WHERE id = d.parent_id)
		AND NOT EXISTS (SELECT FROM unnest(` + jobsql.After + `) AS a(key) WHERE (SELECT outcome FROM {s}.results
			WHERE parent_id = d.parent_id AND child_key BETWEEN a.key AND a.key ORDER BY child_key LIMIT 1) IS DISTINCT FROM 'completed')
	FROM {s}.dead_jobs d WHERE d.id = u.id)`

// clearMetDependencies corrects the entries that died while they waited. Only live jobs are unblocked when their dependencies complete.
func clearMetDependencies(ctx context.Context, b *batch) error {
	if !slices.ContainsFunc(b.entries, func(e entry) bool { return e.blocked }) {
		return nil
	}
	ids, err := b.db.QueryIDsTx(ctx, b.tx, dependenciesMetSQL, b.ids())
	met := pgdb.SetOf(ids)
	for i, e := range b.entries {
		b.entries[i].blocked = e.blocked && !met[e.id]
	}
	return err
}

// unfinishedSQL lists those of the trees $1 that are live or have dead letters. It uses jobs_pkey and dead_jobs_tree, without locks.
const unfinishedSQL = `SELECT u.root FROM unnest($1::bigint[]) AS u(root) WHERE (SELECT true FROM {s}.jobs WHERE id = u.root
	UNION ALL SELECT true FROM {s}.dead_jobs WHERE root_id = u.root LIMIT 1)`

// unfinishedReruns maps the batch's superseded trees to their latest runs, if those can still do the work. Such a run would not
// learn that an operator has done it in the old tree.
func unfinishedReruns(ctx context.Context, b *batch) (map[int64]int64, error) {
	latest := map[int64]int64{}
	for root, t := range b.trees {
		if f := t.Find(endstate.Superseded); f != nil && t.FailureJobOf == 0 {
			latest[root] = int64(f.Tree)
		}
	}
	if len(latest) == 0 {
		return latest, nil
	}
	ids, err := b.db.QueryIDsTx(ctx, b.tx, unfinishedSQL, slices.Collect(maps.Values(latest)))
	unfinished := pgdb.SetOf(ids)
	maps.DeleteFunc(latest, func(_, rerun int64) bool { return !unfinished[rerun] })
	return latest, err
}

// answeredElsewhere returns the undecided dead letters of superseded trees whose work another job has completed. A payment is interrupted,
// its run is replaced, and the operator decides in the new run. To complete the old dead letter too would count as a second payment, and
// outdate all that was built on the first.
func answeredElsewhere(ctx context.Context, b *batch) (map[tree.ID]once.Completion, error) {
	isReplaced := func(e entry) bool { return !e.parentState.Live() && b.trees[e.root].Find(endstate.Superseded) != nil }
	asked := pgdb.Without(b.entries, func(e entry) bool { return !e.onceOnly || !isReplaced(e) })
	if len(asked) == 0 {
		return map[tree.ID]once.Completion{}, nil
	}
	return once.Answered(ctx, b.db, b.tx, pgdb.Column(asked, func(e entry) int64 { return e.id }))
}

func decideComplete(b *batch, plaintext bool, reruns map[int64]int64, answered map[tree.ID]once.Completion, outliving map[int64]bool) {
	b.refuse(func(e entry) (deadletter.RefusedBecause, int64) {
		switch {
		case e.pending > 0:
			return deadletter.RefusedLiveChildren, 0
		case e.dead > 0:
			return deadletter.RefusedDeadChildren, 0
		case e.kind == tree.SignalKind || e.producer || e.blocked:
			return deadletter.RefusedMustRun, 0
		case e.hasEndedParent() && !outliving[e.id] && !e.undecided, e.parentState == tree.Running:
			return deadletter.RefusedUnread, e.parent
		case e.encrypted && plaintext:
			return deadletter.RefusedEncrypted, 0
		case answered[tree.ID(e.id)].Job != 0:
			return deadletter.RefusedRerun, int64(b.trees[e.root].Find(endstate.Superseded).Tree)
		case e.onceOnly: // a later run learns of its completion when it comes to that work
		case reruns[e.root] != 0 && !e.parentState.Live(): // a live parent means that the operator has chosen to run both
			return deadletter.RefusedRerun, reruns[e.root]
		}
		return "", 0
	})
	b.countParents(func(e entry) bool { return e.parentState != "" })
}

func applyComplete(ctx context.Context, b *batch, result []byte, outliving map[int64]bool) error {
	kinds := pgdb.SortedUnique(pgdb.Column(b.entries, func(e entry) string { return e.kind }))
	results := make([]string, len(kinds))
	for i, kind := range kinds {
		stored, err := b.db.Cipher().Encrypt(payload.Result(kind), result)
		if err != nil {
			return err
		}
		results[i] = pgdb.EscapeNonASCII(string(stored))
	}
	if err := once.CompleteByHand(ctx, b.db, b.tx, b.ids()); err != nil {
		return err
	}
	err := pgdb.ExecSteps(ctx, b.tx, []pgdb.Step{
		{SQL: completingSQL},
		{SQL: b.db.SQL(rewindSQL), Args: []any{b.parents}},
		{SQL: b.db.SQL(completeSQL()), Args: []any{b.ids(), b.parents, b.counts, b.by.Actor, kinds, results}},
	})
	if err != nil {
		return err
	}
	return countInEndedRuns(ctx, b, outliving)
}
