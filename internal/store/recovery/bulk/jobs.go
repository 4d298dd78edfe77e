package bulk

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/store/base/pauses"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// The kinds of bulk operation on live jobs and trees.
const (
	KindCancel   Kind = control.ActionCancel
	KindHold     Kind = control.ActionHold
	KindRelease  Kind = control.ActionRelease
	KindPriority Kind = control.ActionPriority
	KindRunNow   Kind = control.ActionRunNow
	KindMove     Kind = control.ActionMove
)

// JobBulkSpec describes a bulk operation on live jobs or trees. store.JobBulkSpec documents the fields.
type JobBulkSpec struct {
	Kind       Kind
	Scope      storetype.Scope
	Filter     storetype.JobFilter
	IDs        []tree.ID
	Priority   int
	Pace       float64
	MaxMatched *int64
	Owner      string
	To         storetype.MoveTarget
}

// Check reports what is wrong with the operation, or nil.
func (p JobBulkSpec) Check() error {
	switch p.Kind {
	case KindCancel, KindHold, KindRelease, KindPriority, KindRunNow:
		if p.To != (storetype.MoveTarget{}) {
			return fmt.Errorf("coppice: a bulk %s does not accept a new queue or kind", p.Kind)
		}
	case KindMove:
		if err := control.CheckTarget(p.Scope, p.To); err != nil {
			return err
		}
	default:
		return fmt.Errorf("coppice: invalid kind %q: expected cancel, hold, release, priority, run_now or move", clip.String(string(p.Kind), 40))
	}
	switch {
	case p.Scope != storetype.ScopeJob && p.Scope != storetype.ScopeBranch && p.Scope != storetype.ScopeTree:
		return fmt.Errorf("coppice: invalid scope %q: expected job, branch or tree", clip.String(string(p.Scope), 40))
	case p.Priority != 0 && p.Kind != KindPriority:
		return fmt.Errorf("coppice: a bulk %s does not accept a priority", p.Kind)
	}
	if err := checkSelection(p.IDs, control.IsZeroFilter(p.Filter), control.ErrAllJobs); err != nil {
		return err
	}
	return errors.Join(checkPace(p.Pace), control.CheckPriority(p.Priority), control.CheckFilter(p.Filter))
}

// CountJobBulk counts what [StartJobBulk] would select now. It takes no locks. Errors: those of [JobBulkSpec.Check].
func CountJobBulk(ctx context.Context, db *pgdb.DB, p JobBulkSpec) (n control.SelectionCounts, err error) {
	if err := p.Check(); err != nil {
		return n, err
	}
	err = db.Read(ctx, func(tx pgx.Tx) error {
		selection, err := control.Select(ctx, db, tx, p.Scope, p.Filter, p.IDs)
		if err == nil {
			n, err = selection.Count(ctx, db, tx)
		}
		if err == nil && p.Kind == KindMove {
			n.FailureJobsLeft, err = selection.CheckMove(ctx, db, tx, p.To)
		}
		if err == nil && p.To.Queue != "" {
			n.Pipelines, err = selection.Pipelines(ctx, db, tx)
		}
		if err == nil && p.Kind == KindRelease {
			err = planRelease(ctx, db, tx, selection, len(p.IDs) == 0, &n)
		}
		if err == nil && p.Kind == KindCancel {
			n.FailureJobs, err = selection.FailureJobs(ctx, db, tx)
		}
		if err == nil && p.Kind == KindCancel && p.Scope != storetype.ScopeTree {
			n.Above, err = selection.FinalizersAbove(ctx, db, tx)
		}
		return err
	})
	if err != nil && !errors.Is(err, control.ErrMoveRefused) {
		return n, fmt.Errorf("count jobs: %w", err)
	}
	return n, err
}

// planRelease adds the holds that a release lifts, and its findings.
func planRelease(ctx context.Context, db *pgdb.DB, tx pgx.Tx, selection control.Selection, byFilter bool, n *control.SelectionCounts) error {
	held, err := selection.Held(ctx, db, tx, byFilter)
	if err != nil || len(held) == 0 {
		return err
	}
	return pgdb.ReadWithFixedPlan(ctx, pgdb.PgxTx(tx), func(tx pgdb.Tx) (err error) {
		if n.Lifts, err = pauses.OfJobs(ctx, db, tx, held); err != nil {
			return err
		}
		n.Findings, err = gate.Unpause(ctx, db, tx, func(job tree.ID, _ string) bool {
			_, isHeld := slices.BinarySearch(held, int64(job))
			return isHeld
		})
		return err
	})
}

const (
	// entriesPerList is the length of a row of job_bulk_entries, and so the most entries of a step.
	entriesPerList = 1_000

	insertJobBulkSQL = `INSERT INTO {s}.job_bulks (kind, state, actor, reason, filter, options, pace, matched, chunk, owner)
		VALUES ($1::text, 'running', $2::text, $3::text, $4::json, $5::json, $6::double precision, 0, $7::integer, $8::text) RETURNING id`
	// storeEntriesSQL continues a control.Selection. It stores the matches, and returns their number, the number that it
	// stored, and the first that has live children. For branches it leaves out those below another match: if they were
	// cancelled first, the finalizers between the two would run.
	storeEntriesSQL = `, stored AS (
			INSERT INTO {s}.job_bulk_entries (bulk_id, list, ids)
			SELECT ?::bigint, list, array_agg(id ORDER BY id) FROM (
				SELECT id, (row_number() OVER (ORDER BY id) - 1) / ?::integer AS list
				FROM (SELECT id FROM matched EXCEPT SELECT id FROM below) topmost) numbered
			GROUP BY list RETURNING cardinality(ids) AS n
		)
		SELECT count(*), (SELECT coalesce(sum(n), 0) FROM stored),
			coalesce(min(ARRAY[id, pending]) FILTER (WHERE pending > 0), '{}') FROM matched`
	// auditJobBulkSQL completes the new row (job_bulks_pkey), and audits the start.
	auditJobBulkSQL = `WITH started AS (
			UPDATE {s}.job_bulks SET matched = $2::bigint, sums = json_build_object('along', $3::bigint), refused = $4::bigint,
				refused_by = $5::json, refusals = $6::json
			WHERE id = $1::bigint RETURNING *
		)
		INSERT INTO {s}.audit (action, actor, reason, detail)
		SELECT 'bulk_start', actor, reason, json_strip_nulls(json_build_object('bulk', id, 'kind', kind, 'matched', matched,
			'named', $7::integer, 'options', options, 'pace', pace, 'filter', filter)) FROM started`
)

// StartJobBulk starts a bulk operation on live jobs or trees (docs/internals/dead-letters.md, Bulks on live jobs). It stores the
// ids of the matches; [Step] does the work. Named jobs that are not live are refused immediately.
//
// Errors: those of [JobBulkSpec.Check]; [*storetype.HasChildrenError] if ScopeJob is to cancel a job with live children;
// [deadletter.ErrTooManyMatches]. Locks: none.
func StartJobBulk(ctx context.Context, db *pgdb.DB, p JobBulkSpec, by storetype.By) (*Bulk, error) {
	if err := errors.Join(p.Check(), by.Check()); err != nil {
		return nil, err
	}
	return create(ctx, db, func(tx pgx.Tx) (ID, error) { return startJobBulk(ctx, db, tx, p, by, 0) })
}

func startJobBulk(ctx context.Context, db *pgdb.DB, tx pgx.Tx, p JobBulkSpec, by storetype.By, given ID) (id ID, err error) {
	options, err := json.Marshal(dlqtype.JobBulk{Scope: p.Scope, Priority: p.Priority, To: p.To})
	var filter []byte
	if err == nil && len(p.IDs) == 0 {
		filter, err = json.Marshal(p.Filter)
	}
	if err != nil {
		return 0, err
	}
	selection, err := control.Select(ctx, db, tx, p.Scope, p.Filter, p.IDs)
	if err == nil && p.Kind == KindMove {
		_, err = selection.CheckMove(ctx, db, tx, p.To)
	}
	if err != nil {
		return 0, err
	}
	text, values := withID(insertJobBulkSQL, given, string(p.Kind), by.Actor, pgdb.OrNull(by.Reason), pgdb.OrNull(string(filter)),
		string(options), pgdb.OrNull(p.Pace), entriesPerList, pgdb.OrNull(p.Owner))
	if err := tx.QueryRow(ctx, db.SQL(text), values...).Scan(&id); err != nil {
		return 0, err
	}
	b := &bulkRow{}
	var stored int64
	var parent []int64 // its id and its live children
	args := []any{int64(id), entriesPerList}
	if err := selection.Scan(ctx, db, tx, storeEntriesSQL, args, &b.Matched, &stored, &parent); err != nil {
		return 0, err
	}
	if err := deadletter.CheckMatched(b.Matched, p.MaxMatched); err != nil {
		return 0, err
	}
	if p.Kind == KindCancel && p.Scope == storetype.ScopeJob && len(parent) > 0 {
		return 0, &storetype.HasChildrenError{ID: tree.ID(parent[0]), Children: int(parent[1])}
	}
	b.refuse(pgdb.Column(selection.NotLive, func(e storetype.NotLiveError) deadletter.Refusal {
		return deadletter.Refusal{ID: e.ID, Because: deadletter.RefusedNotLive, State: e.State}
	}))
	refusedBy, refusals, _, err := b.encodeLists()
	if err == nil {
		_, err = tx.Exec(ctx, db.SQL(auditJobBulkSQL), int64(id), b.Matched, b.Matched-stored, b.Refused, refusedBy, refusals,
			pgdb.OrNull(len(p.IDs)))
	}
	return id, err
}
