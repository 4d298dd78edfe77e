package enqueue

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/signals"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// AddResult is the result of [AddChildren].
type AddResult struct {
	Made    int      // children that are new
	Found   int      // children that already existed, matched by key
	Skipped int      // children that were left out because live jobs hold their dedup keys ([tree.Skip])
	Woken   []string // the queues of the new jobs
	// IDs lists the ids of new and existing children, in plan order, with 0 for a skipped child.
	IDs []tree.ID
}

// AddChildren adds children, in one transaction, to a job that was inserted with [tree.Open] and is not sealed. Earlier
// children may be running or have ended. A child with the key of a current or former child is not created again, so a
// producer that uses keys can start over after a crash or a lost connection, even if the job has since been sealed.
// After these errors, nothing was added: [*storetype.NotOpenError], [*storetype.DeadChildError], and [*storetype.DuplicateError] for a held dedup
// key.
//
// Locks: the parent, before the insert if keys must be compared and otherwise briefly after it; the new rows, which
// have higher ids; unique keys in ascending order.
func AddChildren(ctx context.Context, db *pgdb.DB, parent tree.ID, plan *tree.Plan) (out *AddResult, err error) {
	if plan, err = db.Cipher().EncryptPlan(plan); err != nil {
		return nil, err
	}
	var early signals.Effects
	err = retryRaces(ctx, func() error {
		return transact(ctx, db, func(tx pgdb.Tx) (err error) {
			out, err = addChildren(ctx, db, tx, parent, plan, false, &early)
			return err
		})
	})
	if err != nil {
		return nil, wrapAdd(ctx, db, db.Autocommit(), parent, err)
	}
	out.Woken = append(out.Woken, early.Finish(ctx, db).Woken...)
	return out, nil
}

// AddChildrenTx is [AddChildren] in the caller's transaction, which remains usable after the errors listed there.
// The parent stays locked until the transaction ends, which delays the whole batch of any worker that settles one of
// its children. Commit promptly, and add to multiple parents in id order.
func AddChildrenTx(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, parent tree.ID, plan *tree.Plan) (out *AddResult, err error) {
	if plan, err = db.Cipher().EncryptPlan(plan); err != nil {
		return nil, err
	}
	err = retryRaces(ctx, func() error {
		return inCallerSession(ctx, db, tx, plan, func(tx pgdb.Tx, plan *tree.Plan) error {
			return pgdb.WithSavepoint(ctx, tx, func(tx pgdb.Tx) (err error) {
				out, err = addChildren(ctx, db, tx, parent, plan, true, new(signals.Effects))
				return err
			})
		})
	})
	if err != nil {
		return nil, wrapAdd(ctx, db, tx, parent, err)
	}
	return out, nil
}

// wrapAdd wraps an error from adding children. It uses tx to read the details of a rejection.
func wrapAdd(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, parent tree.ID, err error) error {
	return fmt.Errorf("add children to job %d: %w", parent, db.ExplainMissing(explainDuplicate(ctx, db, tx, parent, err)))
}

// errParentChanged means that, during the insert, the parent's branch was held or released, its tree's limit changed, or
// the parent ran and became open again in another round.
var errParentChanged = errors.New("the parent's hold or round changed; add the children again")

// retryRaces calls add, and again if the parent changed concurrently.
func retryRaces(ctx context.Context, add func() error) error {
	for try := 1; ; try++ {
		if err := add(); try >= maxKeyTries || !errors.Is(err, errParentChanged) {
			return err
		}
		if err := pgdb.WaitToRetry(ctx, try); err != nil {
			return err
		}
	}
}

// addChildren works in a transaction of its own, or in a savepoint of the caller's. It sets early to the effects of the
// signals that were kept for new steps.
func addChildren(
	ctx context.Context, db *pgdb.DB, tx pgdb.Tx, parent tree.ID, plan *tree.Plan, inCallerTx bool, early *signals.Effects,
) (*AddResult, error) {
	*early = signals.Effects{}
	link := parentLink{parent: int64(parent)}
	in := &insertion{plan: plan, link: &link}
	expecting, err := signals.LockExpecting(ctx, db, tx, in.children())
	if err != nil {
		return nil, err
	}
	lock := ""
	if hasDedupKeys(plan) || len(keyedChildren(in)) > 0 {
		lock = " FOR UPDATE"
	}
	// It uses jobs_pkey.
	rejected := readOpenParent(ctx, db, tx, `SELECT `+parentColumns+` FROM {s}.jobs WHERE id = $1::bigint`+lock, &link)
	var notOpenErr *storetype.NotOpenError
	sealed := errors.As(rejected, &notOpenErr) && notOpenErr.Sealed && notOpenErr.Closing == ""
	if rejected != nil && (lock == "" || !sealed) { // if it is sealed, all the children may already exist
		return nil, rejected
	}
	lookUp := func(tx pgdb.Tx) error { return omitExisting(ctx, db, tx, true, in) }
	if lock != "" && inCallerTx {
		err = pgdb.ReadWithFixedPlan(ctx, tx, lookUp)
	} else if lock != "" {
		err = lookUp(tx)
	}
	if err = cmp.Or(err, in.refusal); err != nil {
		return nil, err
	}
	if rejected != nil { // sealed, but a producer may resend existing children after a lost response or a crash
		if in.plan.Roots > 0 {
			return nil, rejected
		}
		return &AddResult{Found: len(in.existing), IDs: rootIDs(plan, in)}, nil
	}
	if err := insertChildren(ctx, db, tx, in); err != nil || in.refused() {
		return nil, cmp.Or(err, in.refusal)
	}
	before := link
	// More children may bring the share of dead ones within the tolerated ratio.
	err = readOpenParent(ctx, db, tx, `
		UPDATE {s}.jobs p SET pending = pending + $2::integer,
			stalled_at = CASE WHEN (p.dead::float8 / greatest(`+jobsql.ChildCount+` + $2::integer, 1))::real <= p.tolerate_ratio
				THEN NULL ELSE p.stalled_at END
		WHERE id = $1::bigint
		RETURNING `+parentColumns, &link, int32(in.made.Roots))
	if err == nil && link != before {
		err = errParentChanged
	}
	if err == nil {
		*early, err = finishChildren(ctx, db, tx, expecting, in)
	}
	return &AddResult{
		Made: in.made.Roots, Found: len(in.existing), Skipped: in.plan.Roots - in.made.Roots, Woken: append(in.made.Queues(), early.Woken...),
		IDs: rootIDs(plan, in),
	}, err
}

// rootIDs returns the ids of the roots of the plan with which an insertion began.
func rootIDs(plan *tree.Plan, in *insertion) (ids []tree.ID) {
	added := members([]*insertion{in}, func(m member) bool { return m.Parent < 0 })
	for i := range plan.Specs {
		if id, ok := in.existing[i]; ok {
			ids = append(ids, id)
		} else if plan.Specs[i].Parent < 0 {
			ids, added = append(ids, in.newID(added[0].index)), added[1:]
		}
	}
	return ids
}

// parentColumns are the columns that readOpenParent reads.
var parentColumns = `root_id, round, hold_below, ` + parentBulk + `, state, sealed, coalesce(closing, ''),
	kind = '` + tree.SignalKind + `' OR ` + jobsql.Blocked + `, round = 1 AND ` + jobsql.NeverRan + `, ` + inheritedColumns

// inheritedColumns are a parent's inheritedMeta and tree limit, and the children that it requires.
var inheritedColumns = jobsql.MetaToInherit + `,
	` + treeLimitColumns + `,
	` + jobsql.RequiresChildren("meta") + `, on_dead <> 'proceed' AND tolerate_count = 0 AND tolerate_ratio = 0`

// readOpenParent runs a statement that returns parentColumns, and reads them into link. It returns an error if the parent
// does not accept children.
func readOpenParent(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, text string, link *parentLink, more ...any) error {
	p := storetype.NotOpenError{ID: tree.ID(link.parent)}
	var signal bool
	err := pgdb.QueryTx(ctx, tx, db.SQL(text), append([]any{link.parent}, more...),
		pgdb.ScanTxRow(&link.root, &link.round, &link.held, &link.bulk, &p.State, &p.Sealed, &p.Closing, &signal, &link.unrun,
			&link.inherited, &link.treeLimit, &link.level, &link.requires.all, &link.requires.steps))
	switch {
	case err != nil:
		return err
	case p.State == "":
		return explainNotOpen(ctx, db, tx, p.ID)
	case p.State != tree.Waiting || p.Sealed || p.Closing != "" || signal:
		return &p
	}
	return nil
}

// notOpenSQL uses jobs_pkey, dead_jobs_pkey or history_id. It takes no locks.
const notOpenSQL = `
SELECT state, sealed, closing FROM (
	SELECT state, sealed, coalesce(closing, '') AS closing FROM {s}.jobs WHERE id = $1::bigint
	UNION ALL
	SELECT state, false, '' FROM {s}.dead_jobs WHERE id = $1::bigint
	UNION ALL
	(SELECT state, false, '' FROM {s}.history WHERE id = $1::bigint LIMIT 1)) AS found
LIMIT 1`

// explainNotOpen returns a [*storetype.NotOpenError] that explains why a job cannot accept children or be sealed, or the error from
// looking it up.
func explainNotOpen(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, id tree.ID) error {
	e := &storetype.NotOpenError{ID: id}
	if err := pgdb.QueryTx(ctx, tx, db.SQL(notOpenSQL), []any{int64(id)}, pgdb.ScanTxRow(&e.State, &e.Sealed, &e.Closing)); err != nil {
		return err
	}
	return e
}
