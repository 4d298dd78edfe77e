package enqueue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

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
	held := fmt.Sprintf("dedup key %q of %s is held by", e.Key, e.Path)
	const children = "coppice: the children were not inserted: %s job %d, which %s; use another key, or tree.Skip"
	switch {
	case e.Waits:
		return fmt.Sprintf(children, held, e.ID, "waits for them")
	case e.Behind:
		return fmt.Sprintf(children, held, e.ID, "is behind their parent in its group")
	}
	return fmt.Sprintf("coppice: the tree was not inserted: %s live job %d; wait for that job, or give the node another key", held, e.ID)
}

// insertKeyedSQL inserts jobs with preallocated ids, skipping those whose dedup key is held (jobs_dedup). Keys are
// taken in ascending order, so that two batches with the same keys cannot deadlock.
var insertKeyedSQL = insertPreallocatedSQL + ` ORDER BY n.dedup_key COLLATE "C" NULLS FIRST, n.id
	ON CONFLICT (dedup_key) WHERE dedup_key IS NOT NULL DO NOTHING RETURNING id`

// maxKeyTries bounds the tries of an insert whose keys keep changing holders.
const maxKeyTries = 12

// errKeyFreed means that a key's holder cannot be reported because it has since ended.
var errKeyFreed = errors.New("a dedup key was repeatedly taken and released during the insert; insert again")

func hasDedupKeys(plan *tree.Plan) bool {
	return slices.ContainsFunc(plan.Specs, func(s tree.Spec) bool { return s.DedupKey != "" })
}

// insertKeyed inserts a plan with dedup keys. It returns the plan without the nodes that were skipped because their
// keys are held, and a result for each spec of the original plan.
//
// Each try runs in the transaction or savepoint that atomically provides. If a holder ends before it is looked up, the
// whole insert is rolled back and retried, because taking the freed key out of order could deadlock. Children are
// retried only once, without a delay, since their parent is locked; retryRaces then repeats the whole transaction.
func insertKeyed(
	ctx context.Context, db *pgdb.DB, plan *tree.Plan, link *parentLink, atomically func(func(pgdb.Tx) error) error,
) (*tree.Plan, []Inserted, error) {
	all := slices.Repeat([]Inserted{{Skipped: true}}, len(plan.Specs))
	origin := indexes(plan) // maps indexes in the remaining plan to the original plan
	for try := 1; ; {
		var out []Inserted
		err := atomically(func(tx pgdb.Tx) (err error) {
			out, err = insertKeyedOnce(ctx, db, tx, plan, link, try > 1)
			return err
		})
		var skip *skipError
		switch {
		case err == nil:
			for i, o := range origin {
				all[o] = out[i]
			}
			return plan, all, nil
		case errors.As(err, &skip):
			for n, i := range skip.indexes {
				all[origin[i]] = skip.holders[n].duplicate()
				all[origin[i]].Skipped = true
			}
			var kept []int
			plan, kept = plan.Without(skip.indexes)
			origin = pgdb.Column(kept, func(i int) int { return origin[i] })
			continue
		case !errors.Is(err, errKeyFreed) || try >= maxKeyTries || link != nil && try > 1:
			return nil, nil, err
		case link == nil:
			if err := pgdb.WaitToRetry(ctx, try); err != nil {
				return nil, nil, err
			}
		}
		try++
	}
}

// skipError rolls back an insert in which tree nodes must be skipped because live jobs hold their keys. indexes are the
// nodes' indexes, in ascending order.
type skipError struct {
	indexes []int
	holders []holder
}

func (e *skipError) Error() string {
	return fmt.Sprintf("the keys of %d nodes are held", len(e.indexes))
}

// insertKeyedOnce makes one try at inserting the plan. isRetry means that holders ended before an earlier try could look
// them up. It then also looks them up before inserting, and reports them even if they have since ended: with thousands
// of holders being processed, some end during every try.
func insertKeyedOnce(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, plan *tree.Plan, link *parentLink, isRetry bool) ([]Inserted, error) {
	locked, err := lockReplaced(ctx, db, tx, plan, isRetry)
	if err != nil {
		return nil, err
	}
	var before map[string]holder
	if isRetry {
		if before, err = findHolders(ctx, db, tx, dedupKeys(plan)); err != nil {
			return nil, err
		}
	}
	ids, err := queryIDArray(ctx, db, tx, allocateIDsSQL, int32(len(plan.Specs)))
	if err != nil {
		return nil, err
	}
	inserted := make(map[int64]bool, len(ids))
	for part := range chunks(plan, keyOrder(plan)) {
		if err := pgdb.QueryTx(ctx, tx, db.SQL(insertKeyedSQL), specArgs(plan, part, ids, link), readSet(inserted)); err != nil {
			return nil, err
		}
	}
	out := newResults(ids)
	if len(inserted) == len(ids) {
		return out, nil
	}
	var missed []int // indexes in the plan
	var keys []string
	for i, id := range ids {
		if !inserted[id] {
			missed = append(missed, i)
			keys = append(keys, plan.Specs[i].DedupKey)
		}
	}
	holders, err := findHolders(ctx, db, tx, keys)
	if err == nil && link == nil { // the lock on a parent is a write already
		err = awaitStandby(ctx, db, tx)
	}
	if err != nil {
		return nil, err
	}
	skip := &skipError{}
	var replace []int
	for n, i := range missed {
		holder, ok := holders[keys[n]]
		replaces := plan.Specs[i].OnDuplicate == tree.Replace && (holder.onlyBy == "" || holder.onlyBy == plan.Specs[i].Kind)
		if replaces && holder.replaceable { // only if this insert locked or created it
			ok = inserted[int64(holder.id)] || locked[int64(holder.id)]
		}
		if !ok {
			if holder, ok = before[keys[n]]; !ok || replaces && holder.replaceable {
				return nil, errKeyFreed
			}
		}
		switch {
		case plan.InTree(i) && plan.Specs[i].OnDuplicate == tree.Skip && !isRequired(plan, i, link):
			skip.indexes, skip.holders = append(skip.indexes, i), append(skip.holders, holder)
			continue
		case plan.InTree(i) && hasSkippedAncestor(plan, i, skip.indexes):
			continue
		case plan.InTree(i):
			return nil, &DuplicateError{Path: plan.Path(i), Key: keys[n], ID: holder.id}
		}
		out[i] = holder.duplicate()
		if ids[i] = int64(holder.id); replaces && holder.replaceable {
			replace = append(replace, i)
		}
	}
	if len(skip.indexes) > 0 {
		return nil, skip
	}
	return out, replaceJobs(ctx, db, tx, plan, replace, ids, out)
}

// required says which children a parent cannot run without: all, or those that wait for signals.
type required struct{ all, steps bool }

// isRequired reports whether the parent of spec i requires it, so that it must not be skipped.
func isRequired(plan *tree.Plan, i int, link *parentLink) bool {
	var r required
	if parent := plan.Specs[i].Parent; parent >= 0 {
		p := &plan.Specs[parent]
		r = required{all: p.OnMissing() == tree.MissingCancel, steps: p.OnDead != tree.Proceed && p.Tolerate == 0 && p.TolerateRatio == 0}
	} else if link != nil {
		r = link.requires
	}
	return r.all || r.steps && plan.Specs[i].Kind == tree.SignalKind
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

// hasSkippedAncestor reports whether node i has an ancestor in skipped, a sorted list of indexes. Such a node is skipped too, even
// if its own key is held.
func hasSkippedAncestor(plan *tree.Plan, i int, skipped []int) bool {
	for i = plan.Specs[i].Parent; i >= 0 && len(skipped) > 0; i = plan.Specs[i].Parent {
		if _, found := slices.BinarySearch(skipped, i); found {
			return true
		}
	}
	return false
}

// keyOrder returns the indexes of a plan's specs in the order in which their keys must be taken, across all statements of
// the insert. There is no foreign key, so a child may be inserted before its parent.
func keyOrder(plan *tree.Plan) []int {
	order := indexes(plan)
	slices.SortStableFunc(order, func(a, b int) int {
		return cmp.Compare(plan.Specs[a].DedupKey, plan.Specs[b].DedupKey)
	})
	return order
}

// holdersSQL uses jobs_dedup, jobs_stalled for waiting holders, and jobs_pkey for live parents: an inserting role may not read dead
// ones. It takes no locks.
var holdersSQL = `SELECT dedup_key, id, closing IS NOT NULL, CASE WHEN state = 'waiting' AND closing IS NULL
		THEN (SELECT true FROM {s}.jobs s WHERE s.root_id = j.root_id AND ` + jobsql.Stalled + ` LIMIT 1) END IS TRUE, ` + replaceable + `,
		CASE WHEN parent_id IS NOT NULL AND ` + jobsql.RequiresChildren(`(SELECT meta FROM {s}.jobs WHERE id = j.parent_id)`) + ` THEN kind ELSE '' END,
		current_setting('synchronous_standby_names') <> ''
	FROM {s}.jobs j WHERE dedup_key = ANY ($1::text[])`

// holder is a live job that holds a dedup key.
type holder struct {
	id          tree.ID
	terminating bool
	stalled     bool
	replaceable bool
	onlyBy      string // its kind, if its parent requires it: no other kind replaces it
}

// duplicate is the result for a spec whose key it holds.
func (h holder) duplicate() Inserted {
	return Inserted{ID: h.id, Duplicate: true, Closing: h.terminating, Stalled: h.stalled}
}

// findHolders finds the live jobs that hold the keys. A new statement sees what has committed since the insert
// waited for it.
func findHolders(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, keys []string) (map[string]holder, error) {
	found := make(map[string]holder, len(keys))
	read := readHolders(db, found)
	for part := range slices.Chunk(keys, chunkRows) {
		if err := pgdb.QueryTx(ctx, tx, db.SQL(holdersSQL), []any{part}, read); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// readHolders returns a reader that adds the rows of holdersSQL to found.
func readHolders(db *pgdb.DB, found map[string]holder) func(pgdb.RowScanner) error {
	var key string
	var h holder
	var synchronous bool
	return pgdb.ScanEach([]any{&key, (*int64)(&h.id), &h.terminating, &h.stalled, &h.replaceable, &h.onlyBy, &synchronous}, func() {
		if found[key] = h; synchronous {
			pgdb.StateOf[replication](db).synchronous.Store(true)
		}
	})
}

// snapshotTooOld explains the serialization failure that PostgreSQL returns, in a single-snapshot transaction, when a
// key's holder is not visible in the snapshot.
func snapshotTooOld(err error) error {
	if !pgdb.HasCode(err, "40001") {
		return err
	}
	return fmt.Errorf("a dedup key is held by a job that this transaction cannot see, because it began before that job was inserted; "+
		"run the transaction again, use READ COMMITTED, or insert outside of it: %w", err)
}

// readSet returns a reader that adds a column of ids to set.
func readSet(set map[int64]bool) func(pgdb.RowScanner) error {
	var id int64
	return pgdb.ScanEach([]any{&id}, func() { set[id] = true })
}
