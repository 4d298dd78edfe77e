package bulk

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/skipstep"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// KindRerun is the kind of the operation that runs trees again (docs/internals/reruns.md, Bulk reruns).
const KindRerun Kind = "rerun"

// RerunSpec describes a bulk rerun. Package store documents the fields.
type RerunSpec struct {
	rerun.Options

	Where         []string
	Queues        []string
	CreatedBefore time.Time

	Pace       float64
	Canary     *Canary // not for [PlanDownstream], whose first trees could wait for later ones
	MaxMatched *int64
	Owner      string

	// These are for [PlanDownstream], which takes one of Tree, Where and Schedule.
	Tree       tree.ID
	Schedule   string
	Backfill   schedule.BackfillOptions // only its selection
	PlanDigest string
}

// Check reports what is wrong with the operation, or nil.
func (p RerunSpec) Check() error {
	selection, err := where.Parse(p.Where)
	if err == nil && len(selection) == 0 {
		err = fmt.Errorf("%w: a bulk rerun needs at least one condition, such as version=7.31", jobsql.ErrBadFilter)
	}
	if err == nil && p.Canary != nil {
		err = p.Canary.withDefaults().check()
	}
	if skipErr := cmp.Or(skipstep.CheckKeys(p.Skip), p.Allow.Check()); err == nil && skipErr != nil {
		err = fmt.Errorf("%w: %w", jobsql.ErrBadFilter, skipErr)
	}
	return cmp.Or(err, checkPace(p.Pace), control.CheckTerms(storetype.JobFilter{Queues: p.Queues}), jobsql.CheckSearchTerm("key", p.FromKey))
}

// treesPerList is less than entriesPerList, because each step takes one tree and writes the rest of its list.
const treesPerList = 100

// startRerunSQL writes the operation's row, its entries $7 and the audit. It locks nothing.
const startRerunSQL = `WITH inserted AS (
		INSERT INTO {s}.rerun_bulks (kind, state, actor, reason, owner, filter, options, sums, pace, matched, chunk,
			refused, refused_by, refusals, canary_trees, canary_share, canary_ms)
		VALUES ('rerun', CASE WHEN $12::integer IS NULL THEN 'running' ELSE 'canary' END, $1::text, $2::text, $3::text, $4::json, '{}',
			$5::json, $6::double precision, coalesce(cardinality($7::bigint[]), 0), 1,
			$9::bigint, $10::json, $11::json, $12::integer, $13::double precision, $14::bigint)
		RETURNING *
	), stored AS (
		INSERT INTO {s}.job_bulk_entries (bulk_id, list, ids)
		SELECT id, (n - 1) / $8::integer, array_agg(root ORDER BY n) FROM inserted, unnest($7::bigint[]) WITH ORDINALITY AS u(root, n) GROUP BY 1, 2
	), audited AS (
		INSERT INTO {s}.audit (action, actor, reason, detail)
		SELECT 'bulk_start', actor, reason, json_strip_nulls(json_build_object('bulk', id, 'kind', kind, 'matched', matched,
			'pace', pace, 'canary_trees', canary_trees, 'filter', filter)) FROM inserted
	)
	SELECT id FROM inserted`

// StartRerun starts a bulk rerun of exactly the trees of a plan; [Step] does the work. Errors: [deadletter.ErrTooManyMatches].
// Locks: none.
func StartRerun(ctx context.Context, db *pgdb.DB, p *RerunPlan, by storetype.By) (*Bulk, error) {
	if err := by.Check(); err != nil {
		return nil, err
	}
	return create(ctx, db, func(tx pgx.Tx) (ID, error) { return startRerun(ctx, db, tx, p, by, 0) })
}

func startRerun(ctx context.Context, db *pgdb.DB, tx pgx.Tx, p *RerunPlan, by storetype.By, given ID) (id ID, err error) {
	if err := deadletter.CheckMatched(int64(len(p.Trees)), p.Spec.MaxMatched); err != nil {
		return 0, err
	}
	parameters, parametersErr := json.Marshal(p.parameters())
	carried, carriedErr := json.Marshal(stepState{NewestRun: p.newestRun})
	refusedBy, refusals, _, err := (&bulkRow{Bulk: Bulk{RefusedBy: p.RefusedBy, Refusals: p.Refusals}}).encodeLists()
	if err := errors.Join(err, parametersErr, carriedErr); err != nil {
		return 0, err
	}
	var canary Canary
	if p.Spec.Canary != nil {
		canary = p.Spec.Canary.withDefaults()
	}
	text, args := withID(startRerunSQL, given, by.Actor, pgdb.OrNull(by.Reason), pgdb.OrNull(p.Spec.Owner), string(parameters),
		string(carried), pgdb.OrNull(p.Spec.Pace), pgdb.Bigints(p.Trees), treesPerList, p.Refused, refusedBy, refusals,
		pgdb.OrNull(canary.Trees), pgdb.OrNull(canary.Share), pgdb.OrNull(canary.Within.Milliseconds()))
	err = tx.QueryRow(ctx, db.SQL(text), args...).Scan(&id)
	if err == nil && p.downstream != nil {
		err = startDownstream(ctx, db, tx, id, p.downstream)
	}
	if err != nil {
		return 0, err
	}
	return id, deadletter.SpareEntries(ctx, db, tx, id)
}
