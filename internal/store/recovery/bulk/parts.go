package bulk

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// A retry with a canary or a pace restores a large tree in parts (deadletter/request_parts.go). One step lists its dead letters in
// bulk_parts, and the following steps take them from there. Meanwhile the cursor stays before the tree's first entry. When it moves on,
// it finds the entries that no part could restore, and reports why.

// dividedTree is the tree that is returning in parts.
type dividedTree struct {
	Root int64 `json:"root"`
	// Place is that of the last row that a step has taken from bulk_parts.
	Place int `json:"place,omitempty"`
	// Changed is set once a part has restored or cancelled a job.
	Changed bool `json:"changed,omitempty"`
	// Ancestors counts the entries that return as ancestors of the listed jobs, until the first part has counted them.
	Ancestors int `json:"ancestors,omitempty"`
}

// These use bulk_parts_pkey. The operation's row is locked.
const (
	listPartsSQL = `INSERT INTO {s}.bulk_parts (bulk_id, job_id, selected, place)
		SELECT $1::bigint, * FROM unnest($2::bigint[], $3::boolean[]) WITH ORDINALITY`
	nextPartSQL = `SELECT job_id, selected FROM {s}.bulk_parts WHERE bulk_id = $1::bigint AND place > $2::integer
		ORDER BY place LIMIT $3::integer`
	dropPartsSQL = `DELETE FROM {s}.bulk_parts WHERE bulk_id = $1::bigint`
)

// isHeldForParts is true for a finalizer j that waits for the last part. It uses bulk_holds_pkey.
const isHeldForParts = `(j.held AND NOT j.hold_below AND (SELECT true FROM {s}.bulk_holds h WHERE h.job_id = j.id LIMIT 1) IS TRUE)`

// partLimits returns how many dead letters of a tree may return at once. canary may be nil.
func partLimits(pace float64, canary *Canary) (limits deadletter.PartLimits) {
	if pace > 0 {
		limits.Pace = max(deadletter.MaxUndivided, int(pace))
	}
	if canary != nil {
		limits.Canary = max(deadletter.MaxUndivided, canary.Trees)
	}
	return limits
}

// partLimit returns the limit for the next step, or zero. On a cluster it is that of the whole operation, as in its plan.
func (b *bulkRow) partLimit() int {
	whole := cmp.Or(b.span, &span{})
	var canary *Canary
	if b.State == StateCanary {
		canary = &Canary{Trees: max(b.Canary.Trees, whole.Canary)}
	}
	return partLimits(max(b.Pace, whole.Pace), canary).Least()
}

// findDivision returns the division of the batch's first tree, if that must return in parts. If a later tree must, it ends the batch
// before that one.
func findDivision(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, b *bulkRow, batch *stepBatch, loaded *deadletter.Batch) (*deadletter.Division, error) {
	limit := b.partLimit()
	if limit == 0 {
		return nil, nil
	}
	batch.trees, batch.loaded = loaded.Trees(), *loaded
	d, err := loaded.Divide(ctx, db, tx, limit, b.carried.Undivided)
	if err != nil || d == nil {
		return nil, err
	}
	first := slices.IndexFunc(batch.list, func(e deadletter.Entry) bool { return e.ID != 0 && e.Root() == d.Root })
	if first <= 0 {
		return d, nil
	}
	batch.processed = first
	loaded.Keep(batch.list[:first])
	return nil, nil
}

// beginParts stores a division for the next steps.
func beginParts(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, b *bulkRow, d *deadletter.Division) error {
	if err := db.ExecTx(ctx, tx, listPartsSQL, int64(b.ID), d.Jobs, d.Selected); err != nil {
		return err
	}
	if err := control.HoldForParts(ctx, db, tx, int64(b.ID), d.Parents); err != nil {
		return err
	}
	b.carried.Divided = &dividedTree{Root: d.Root, Ancestors: d.Ancestors}
	return nil
}

// dropParts deletes the list of a divided tree, and releases its finalizers. It returns the queues to wake.
func dropParts(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, id ID) ([]string, error) {
	if err := db.ExecTx(ctx, tx, dropPartsSQL, int64(id)); err != nil {
		return nil, err
	}
	return control.ReleaseFromParts(ctx, db, tx, int64(id))
}

// part is the dead letters that one step restores.
type part struct {
	jobs     []int64
	selected map[int64]bool
	isLast   bool
}

func nextPart(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow, size int) (*part, error) {
	p := &part{selected: map[int64]bool{}}
	var id int64
	var selected bool
	args := []any{int64(b.ID), int32(b.carried.Divided.Place), int32(size + 1)} // one extra, to detect the end
	err := pgdb.QueryTx(ctx, pgdb.PgxTx(tx), db.SQL(nextPartSQL), args, pgdb.ScanEach([]any{&id, &selected}, func() {
		p.jobs, p.selected[id] = append(p.jobs, id), selected
	}))
	p.isLast = len(p.jobs) <= size
	p.jobs = p.jobs[:min(len(p.jobs), size)]
	return p, err
}

// stepPart restores the next part of the divided tree, with at most want dead letters. While the tree is locked, the operation waits.
func stepPart(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow, want int, out *StepResult, after *afterStep) error {
	capacity, _ := b.capacity()
	p, err := nextPart(ctx, db, tx, b, min(want, capacity))
	if err != nil {
		return err
	}
	divided, jobs := b.carried.Divided, b.Jobs
	for try := 1; ; try++ {
		err = pgdb.WithSavepoint(ctx, pgdb.PgxTx(tx), func(tx pgdb.Tx) error { return restorePart(ctx, db, tx, b, p, &after.restored) })
		if !deadletter.ShouldRetry(err, try) {
			break
		}
	}
	b.Why = ""
	switch {
	case err == nil:
		b.stepSize = min(maxStepSize, 2*b.stepSize)
	case pgdb.IsLockTimeout(err):
		b.idle, b.Why = true, fmt.Sprintf("waiting for locked rows of tree %d", divided.Root)
		out.Locked, out.Wait = true, busyWait
		return nil
	case !pgdb.IsItemError(err) || tx.Conn().IsClosed():
		return err
	case len(p.jobs) > 1:
		b.stepSize = len(p.jobs) / 2
		return nil
	case !p.selected[p.jobs[0]]: // an entry fails again at its turn, and is counted then
		b.fail([]tree.ID{tree.ID(p.jobs[0])}, err)
	}
	out.Taken = len(p.jobs)
	divided.Place += len(p.jobs)
	b.tokens -= float64(b.Jobs - jobs)
	if p.isLast {
		woken, err := dropParts(ctx, db, pgdb.PgxTx(tx), b.ID)
		if err != nil {
			return err
		}
		after.restored.Woken = pgdb.Union(after.restored.Woken, woken)
		if b.carried.Divided = nil; !divided.Changed { // or its entries would divide it again and again
			b.carried.Undivided = divided.Root
		}
	}
	if b.State == StateCanary && b.inCurrentCanary() >= b.Canary.Trees {
		return awaitCanary(ctx, db, tx, b, out, false)
	}
	out.Wait = b.paceWait(b.batchSize())
	return nil
}

// restorePart changes b only if it succeeds.
func restorePart(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, b *bulkRow, p *part, after *deadletter.Restored) error {
	divided := b.carried.Divided
	result, err := b.request().RestorePart(ctx, db, tx, p.jobs, divided.Changed, p.isLast)
	if err == nil && !p.isLast {
		err = control.HoldForParts(ctx, db, tx, int64(b.ID), p.jobs)
	}
	if err == nil && !p.isLast && result.Jobs > 0 {
		err = control.MarkReturning(ctx, db, tx, int64(b.ID), divided.Root)
	}
	if err != nil {
		return err
	}
	left, err := b.request().Untried(ctx, db, tx, p.jobs)
	if err != nil {
		return err
	}
	stays := pgdb.SetOf(left)
	result.Along = int64(divided.Ancestors + len(pgdb.Without(p.jobs, func(id int64) bool { return stays[id] || !p.selected[id] })))
	if err := followRestored(ctx, db, tx, b, result, p.jobs); err != nil {
		return err
	}
	divided.Ancestors, divided.Changed = 0, divided.Changed || result.Jobs+result.Skipped > 0
	*after = *result.Restored
	return nil
}
