package enqueue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// DuplicateError is returned when a tree cannot be inserted because a live job holds the dedup key of one of
// its nodes. Nothing was inserted.
type DuplicateError struct {
	Path string  // the node, as tree.Plan.Path gives it
	Key  string  // its dedup key
	ID   tree.ID // the live job that holds the key
	// Waits is set if the holder is the job that fans out or one of its ancestors. It cannot end before the rejected
	// children do, so retrying is pointless.
	Waits bool
	// Behind is set if the holder follows the job that fans out in their group, and so cannot start until that job
	// ends. Retrying is pointless.
	Behind bool
}

func (e *DuplicateError) Error() string {
	if e.Waits {
		return fmt.Sprintf("coppice: the children were not inserted: dedup key %q of %s is held by job %d, which waits for them; use another key, or tree.Skip",
			e.Key, e.Path, e.ID)
	}
	if e.Behind {
		return fmt.Sprintf("coppice: the children were not inserted: dedup key %q of %s is held by job %d, which is behind their parent in its group; use another key, or tree.Skip",
			e.Key, e.Path, e.ID)
	}
	return fmt.Sprintf("coppice: the tree was not inserted: dedup key %q of %s is held by live job %d; wait for that job, or give the node another key",
		e.Key, e.Path, e.ID)
}

// insertKeyedSQL inserts jobs with preallocated ids, skipping those whose dedup key is held (jobs_dedup). Keys are
// taken in ascending order, so that two batches with the same keys cannot deadlock.
var insertKeyedSQL = insertText(``, `n.id`, `n.parent`, `n.root`, ``, ` ORDER BY n.dedup_key COLLATE "C" NULLS FIRST, n.id
	ON CONFLICT (dedup_key) WHERE dedup_key IS NOT NULL DO NOTHING RETURNING id`)

// keyTries bounds the tries of an insert whose keys keep changing holders.
const keyTries = 12

// errKeyFreed means that a key's holder cannot be reported because it has since ended.
var errKeyFreed = errors.New("a dedup key was repeatedly taken and released during the insert; insert again")

func hasDedup(plan *tree.Plan) bool {
	return slices.ContainsFunc(plan.Specs, func(s tree.Spec) bool { return s.DedupKey != "" })
}

// insertAlone inserts one job with a dedup key in a single-statement transaction; one key cannot be taken out of order.
// If the key is held, a second statement finds the holder. It returns errKeyFreed if there is none by then.
func insertAlone(ctx context.Context, db *pgdb.DB, plan *tree.Plan) (out []Inserted, err error) {
	args, key := append(specArgs(plan, places(plan), nil, nil), int32(1)), plan.Specs[0].DedupKey
	err = db.Retry(ctx, pgdb.RetryLockTimeouts, func() error {
		var ids []int64
		err := db.WithConn(ctx, pgdb.TxOptions{Retry: pgdb.NoRetry}, func(conn *pgx.Conn) error {
			return pgdb.QueryTx(ctx, pgdb.OnConn(conn), db.SQL(insertAloneSQL), args, pgdb.ScanIDArray(&ids))
		})
		if err != nil || len(ids) > 0 {
			out = fresh(ids)
			return err
		}
		holders, err := holders(ctx, db, db.Autocommit(), []string{key})
		if err != nil {
			return err
		}
		holder, ok := holders[key]
		if !ok {
			return errKeyFreed
		}
		out = []Inserted{holder.duplicate()}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

// insertKeyed inserts a plan with dedup keys, inside the transaction or savepoint that in provides. If a holder ends
// before it is looked up, the whole insert is rolled back and retried, because taking the freed key out of order could
// deadlock. On retries, jobs that held a key just before the insert count as its holders.
func insertKeyed(ctx context.Context, db *pgdb.DB, plan *tree.Plan, in func(func(pgdb.Tx) error) error) ([]Inserted, error) {
	all := make([]Inserted, len(plan.Specs))
	origin := places(plan) // maps indexes in the remaining plan to the original plan
	for try := 1; ; try++ {
		var out []Inserted
		err := in(func(tx pgdb.Tx) (err error) {
			out, err = insertKeyedOnce(ctx, db, tx, plan, nil, try > 1)
			return err
		})
		var held *heldError
		switch {
		case err == nil:
			for i := range all {
				all[i].Skipped = true
			}
			for i, o := range origin {
				all[o] = out[i]
			}
			return all, nil
		case errors.As(err, &held):
			for n, place := range held.places {
				all[origin[place]] = held.holders[n].duplicate()
				all[origin[place]].Skipped = true
			}
			rest, kept := plan.Without(held.places)
			for i, k := range kept {
				kept[i] = origin[k]
			}
			plan, origin = rest, kept
			try--
			continue
		}
		if try >= keyTries || !errors.Is(err, errKeyFreed) {
			return nil, wrapInsert(db, err)
		}
		if err := pgdb.WaitToRetry(ctx, try); err != nil {
			return nil, wrapInsert(db, err)
		}
	}
}

// heldError rolls back an insert in which tree nodes must be skipped because live jobs hold their keys. places are the
// nodes' indexes, in ascending order.
type heldError struct {
	places  []int
	holders []holder
}

func (e *heldError) Error() string {
	return fmt.Sprintf("the keys of %d nodes are held", len(e.places))
}

// insertSkipping inserts children under a job in a savepoint, and retries without any that must be skipped because
// their keys are held. It returns the remaining plan and a result for each spec of the original plan.
func insertSkipping(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, plan *tree.Plan, on *graft) (made *tree.Plan, all []Inserted, err error) {
	all = make([]Inserted, len(plan.Specs))
	origin := places(plan) // maps indexes in the remaining plan to the original plan
	for again := false; ; {
		var out []Inserted
		err := pgdb.WithSavepoint(ctx, tx, func(tx pgdb.Tx) (err error) {
			out, err = insertKeyedOnce(ctx, db, tx, plan, on, again)
			return err
		})
		if !again && errors.Is(err, errKeyFreed) {
			again = true
			continue
		}
		var held *heldError
		if !errors.As(err, &held) {
			for i, row := range out {
				all[origin[i]] = row
			}
			return plan, all, err
		}
		rest, kept := plan.Without(held.places)
		for i, k := range kept {
			kept[i] = origin[k]
		}
		plan, origin = rest, kept
	}
}

// insertKeyedOnce makes one try at inserting the plan. again means that holders ended before an earlier try could look
// them up. It then also looks them up before inserting, and reports them even if they have since ended: with thousands
// of holders being processed, some end during every try.
func insertKeyedOnce(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, plan *tree.Plan, on *graft, again bool) ([]Inserted, error) {
	locked, err := lockReplaced(ctx, db, tx, plan, again)
	if err != nil {
		return nil, err
	}
	var before map[string]holder
	if again {
		if before, err = holders(ctx, db, tx, dedupKeys(plan)); err != nil {
			return nil, err
		}
	}
	ids, err := draw(ctx, db, tx, len(plan.Specs))
	if err != nil {
		return nil, err
	}
	made := make(map[int64]struct{}, len(ids))
	for part := range chunks(plan, byKey(plan)) {
		if err := pgdb.QueryTx(ctx, tx, db.SQL(insertKeyedSQL), specArgs(plan, part, ids, on), readSet(made)); err != nil {
			return nil, err
		}
	}
	out := fresh(ids)
	if len(made) == len(ids) {
		return out, nil
	}
	var missed []int // indexes in the plan
	var keys []string
	for i, id := range ids {
		if _, ok := made[id]; !ok {
			missed = append(missed, i)
			keys = append(keys, plan.Specs[i].DedupKey)
		}
	}
	holders, err := holders(ctx, db, tx, keys)
	if err != nil {
		return nil, err
	}
	skip := &heldError{}
	var replace []int
	for n, i := range missed {
		holder, ok := holders[keys[n]]
		replaces := plan.Specs[i].OnDuplicate == tree.Replace
		if replaces && holder.replaceable { // only if this insert locked or created it
			_, ours := made[int64(holder.id)]
			if !ours {
				_, ours = locked[int64(holder.id)]
			}
			ok = ours
		}
		if !ok {
			if holder, ok = before[keys[n]]; !ok || replaces && holder.replaceable {
				return nil, errKeyFreed
			}
		}
		switch {
		case plan.InTree(i) && plan.Specs[i].OnDuplicate == tree.Skip:
			skip.places, skip.holders = append(skip.places, i), append(skip.holders, holder)
			continue
		case plan.InTree(i) && leftOut(plan, i, skip.places):
			continue
		case plan.InTree(i):
			return nil, &DuplicateError{Path: plan.Path(i), Key: keys[n], ID: holder.id}
		}
		out[i] = holder.duplicate()
		if ids[i] = int64(holder.id); replaces && holder.replaceable {
			replace = append(replace, i)
		}
	}
	if len(skip.places) > 0 {
		return nil, skip
	}
	if len(replace) == 0 {
		return out, nil
	}
	return out, replaceJobs(ctx, db, tx, plan, replace, ids, out)
}

// dedupKeys lists the dedup keys of a plan.
func dedupKeys(plan *tree.Plan) (keys []string) {
	for i := range plan.Specs {
		if key := plan.Specs[i].DedupKey; key != "" {
			keys = append(keys, key)
		}
	}
	return keys
}

// leftOut reports whether node i has an ancestor in skipped, a sorted list of indexes. Such a node is skipped too, even
// if its own key is held.
func leftOut(plan *tree.Plan, i int, skipped []int) bool {
	for i = plan.Specs[i].Parent; i >= 0 && len(skipped) > 0; i = plan.Specs[i].Parent {
		if _, is := slices.BinarySearch(skipped, i); is {
			return true
		}
	}
	return false
}

// byKey returns the indexes of a plan's specs in the order in which their keys must be taken, across all statements of
// the insert. There is no foreign key, so a child may be inserted before its parent.
func byKey(plan *tree.Plan) []int {
	order := places(plan)
	slices.SortStableFunc(order, func(a, b int) int {
		return cmp.Compare(plan.Specs[a].DedupKey, plan.Specs[b].DedupKey)
	})
	return order
}

// holdersSQL uses jobs_dedup, and jobs_stalled for waiting holders. It takes no locks.
const holdersSQL = `SELECT dedup_key, id, closing IS NOT NULL, CASE WHEN state = 'waiting' AND closing IS NULL
		THEN (SELECT true FROM {s}.jobs s WHERE s.root_id = j.root_id AND ` + jobsql.Stalled + ` LIMIT 1) END IS TRUE, ` + replaceable + `
	FROM {s}.jobs j WHERE dedup_key = ANY ($1::text[])`

// holder is a live job that holds a dedup key.
type holder struct {
	id          tree.ID
	closing     bool
	stalled     bool
	replaceable bool
}

// duplicate is the result for a spec whose key it holds.
func (h holder) duplicate() Inserted {
	return Inserted{ID: h.id, Duplicate: true, Closing: h.closing, Stalled: h.stalled}
}

// holders finds the live jobs that hold the keys. A new statement sees what has committed since the insert
// waited for it.
func holders(ctx context.Context, db *pgdb.DB, on pgdb.Tx, keys []string) (map[string]holder, error) {
	found := make(map[string]holder, len(keys))
	read := func(rows pgdb.RowScanner) error {
		var key string
		var id int64
		var h holder
		return pgdb.ForEachRow(rows, func() error {
			err := rows.Scan(&key, &id, &h.closing, &h.stalled, &h.replaceable)
			h.id = tree.ID(id)
			found[key] = h
			return err
		})
	}
	for part := range slices.Chunk(keys, chunk) {
		if err := pgdb.QueryTx(ctx, on, db.SQL(holdersSQL), []any{part}, read); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// snapshotTooOld explains the serialization failure that PostgreSQL returns, in a single-snapshot transaction, when a
// key's holder is not visible in the snapshot.
func snapshotTooOld(err error) error {
	if !pgdb.HasCode(err, "40001") {
		return err
	}
	return fmt.Errorf("a dedup key is held by a job that this transaction cannot see, because it began before that job was inserted; run the transaction again, use READ COMMITTED, or insert outside of it: %w", err)
}

func readSet(set map[int64]struct{}) func(pgdb.RowScanner) error {
	return func(rows pgdb.RowScanner) error {
		for rows.Next() {
			var id int64
			if err := rows.Scan(&id); err != nil {
				return err
			}
			set[id] = struct{}{}
		}
		return rows.Err()
	}
}
