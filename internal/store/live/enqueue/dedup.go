package enqueue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// unlessHeld ends a CTE named inserted, so that it skips the jobs whose dedup key is held (jobs_dedup). Keys are taken in the order of
// the arrays. A job with a period is likely to find its key kept, so it looks first, which saves writing a row. A serializable
// transaction does not, because that read would conflict with inserts of other keys.
func unlessHeld() string {
	return `
	WHERE CASE WHEN n.dedup_ms IS NULL OR current_setting('transaction_isolation') = 'serializable' THEN true
		ELSE n.dedup_key NOT IN (SELECT h.dedup_key FROM {s}.completed_holders(` + arrayParam("dedup_key") + `) h) END
	ON CONFLICT (dedup_key) WHERE dedup_key IS NOT NULL DO NOTHING RETURNING id, ctid AS location)
	`
}

// remainingSQL deletes the inserted jobs whose keys are kept by completed jobs, and selects the ids of the others
// (docs/internals/settle.md, Kept keys).
const remainingSQL = `SELECT id FROM inserted WHERE id NOT IN (SELECT {s}.withdraw_duplicates(array(SELECT location FROM inserted)))`

// insertKeyedSQL inserts jobs with preallocated ids.
var insertKeyedSQL = sync.OnceValue(func() string {
	return `WITH inserted AS (` + insertPreallocatedSQL() + unlessHeld() + remainingSQL
})

// insertKeyedBatchSQL is insertKeyedSQL as a transaction of its own. It returns the allocated ids and those that it inserted.
// Its last parameter, unless empty, limits the wait for a key that another transaction is taking or freeing. The timeout is
// set once the table is locked, so a table lock does not break up every batch. It sets the keepalives itself, because the keys
// stay locked until the client's last message, which a broken network may never deliver.
var insertKeyedBatchSQL = sync.OnceValue(func() string {
	return allocatingInsertText(`,
			CASE WHEN `+extraParam(2)+`::text <> '' THEN set_config('lock_timeout', `+extraParam(2)+`::text, true) END`, unlessHeld()+
		`SELECT d.ids, array(`+remainingSQL+`) FROM allocated d, (SELECT `+pgdb.Keepalives+`) AS settings`)
})

// maxKeyTries bounds the tries of an insert whose keys keep changing holders.
const maxKeyTries = 12

// errKeyFreed means that a key's holder cannot be reported because it has since ended.
var errKeyFreed = errors.New("a dedup key was repeatedly taken and released during the insert; insert again")

// errKeysHeld rolls back a try whose trees must be written without some of their nodes, or not at all.
var errKeysHeld = errors.New("dedup keys of a tree are held")

func hasDedupKeys(plan *tree.Plan) bool {
	return slices.ContainsFunc(plan.Specs, func(s tree.Spec) bool { return s.DedupKey != "" })
}

// keyedInsert writes a batch with dedup keys, as if in sequence: one plan of new trees, or the children of any number of
// locked parents.
type keyedInsert struct {
	db    *pgdb.DB
	batch []*insertion
	// autocommit means that each statement commits. That suits only single jobs that replace nothing, which are never undone.
	autocommit bool
	keyWait    string // with autocommit, the lock timeout; "": the session's

	held     map[string]holder // what earlier tries have found in the way of trees
	races    int               // tries that ended with errKeyFreed
	inserted map[int64]bool    // by this try
}

// run makes tries, each in a savepoint, until one stands. A freed key is taken only by starting over, since taking it out of
// order could deadlock. Every errKeysHeld leaves fewer keys to try.
func (k *keyedInsert) run(ctx context.Context, tx pgdb.Tx) error {
	if err := k.followRenames(ctx, tx); err != nil {
		return err
	}
	k.held = map[string]holder{}
	for {
		err := pgdb.WithSavepoint(ctx, tx, func(tx pgdb.Tx) error { return k.try(ctx, tx) })
		if errors.Is(err, errKeysHeld) {
			continue
		}
		if k.races++; !errors.Is(err, errKeyFreed) || k.races == maxKeyTries {
			return err
		}
		if k.batch[0].link != nil { // no delay while parents are locked
			continue
		}
		if err := cmp.Or(pgdb.Flush(ctx, tx), pgdb.WaitToRetry(ctx, k.races)); err != nil {
			return err
		}
	}
}

// try inserts the jobs that are not known to be duplicates, and finds the holders of the keys that it did not get. After a
// race it also looks them up beforehand, and reports them even if they have since ended: with thousands of holders being
// processed, some end during every try.
func (k *keyedInsert) try(ctx context.Context, tx pgdb.Tx) error {
	if k.autocommit {
		k.batch[0].ids = ordinals(k.batch[0].plan)
	} else if err := allocateIDs(ctx, k.db, tx, k.batch); err != nil {
		return err
	}
	jobs, err := k.chooseConfirmed(ctx, tx)
	if err != nil || len(jobs) == 0 {
		return err
	}
	locked, err := lockReplaced(ctx, k.db, tx, k.batch[0].made, k.races > 0) // children replace nothing
	if err != nil {
		return err
	}
	var before map[string]holder
	if k.races > 0 {
		if before, err = k.findHolders(ctx, tx, pgdb.Column(jobs, func(j newJob) string { return j.DedupKey })); err != nil {
			return err
		}
	}
	if err := k.write(ctx, tx, jobs); err != nil || len(k.inserted) == len(jobs) {
		return err
	}
	missed := members(k.batch, func(m member) bool {
		return !m.in.refused() && m.in.newID(m.index) != 0 && !k.inserted[int64(m.in.newID(m.index))]
	})
	if k.skipLeaves(missed) {
		return nil
	}
	holders, err := k.findHolders(ctx, tx, pgdb.Column(missed, func(m member) string { return m.DedupKey }))
	if err != nil {
		return err
	}
	var undo error
	replacements := map[tree.ID]int{} // of two specs with one key, the later wins
	for _, m := range missed {
		h, ok := holders[m.DedupKey]
		if h.yieldsTo(m.Spec) { // only if this insert locked or created it
			ok = k.inserted[int64(h.id)] || locked[int64(h.id)]
		}
		if !ok {
			h, ok = before[m.DedupKey]
			ok = ok && !h.yieldsTo(m.Spec)
		}
		switch {
		case !ok:
			undo = errKeyFreed
		case !m.in.plan.InTree(m.index):
			m.in.out[m.index] = h.duplicate()
			if h.yieldsTo(m.Spec) {
				replacements[h.id] = m.index
			}
		case !errors.Is(undo, errKeyFreed):
			k.held[m.DedupKey], undo = h, errKeysHeld
		}
	}
	if undo != nil || len(replacements) == 0 {
		return undo
	}
	return replaceJobs(ctx, k.db, tx, k.batch[0], replacements)
}

// chooseConfirmed is choose, except that it looks up all keys before it refuses one of several plans. That plan's keys may never have
// been tried, and the node in conflict may be below one that is to be skipped. It does the same if a node yields to an earlier node of its
// plan, which may be a duplicate itself.
func (k *keyedInsert) chooseConfirmed(ctx context.Context, tx pgdb.Tx) ([]newJob, error) {
	isUnconfirmed := func(in *insertion) bool { return in.yieldsToOwn || (in.refused() && len(k.batch) > 1) }
	if jobs := k.choose(); !slices.ContainsFunc(k.batch, isUnconfirmed) {
		return jobs, nil
	}
	keyed := members(k.batch, func(m member) bool { return m.DedupKey != "" })
	holders, err := k.findHolders(ctx, tx, pgdb.Column(keyed, func(m member) string { return m.DedupKey }))
	if err != nil {
		return nil, err
	}
	maps.Copy(k.held, holders)
	return k.choose(), nil
}

// choose returns the jobs to write, in ascending order of key, so that two inserts cannot deadlock. There is no foreign key,
// so a child may precede its parent. Each plan holds its keys against the later ones, unless it is refused.
func (k *keyedInsert) choose() (jobs []newJob) {
	held := map[string]holder{}
	maps.Copy(held, k.held)
	for n, in := range k.batch {
		in.yield(held)
		if in.refused() {
			continue
		}
		ids := in.omitSkipped()
		first := len(jobs)
		jobs = appendJobs(jobs, in.made, ids, in.link)
		for i, id := range ids {
			j := &jobs[first+i]
			j.keyless = in.keyless[id]
			if j.dedupKey() != nil && n+1 < len(k.batch) {
				held[j.DedupKey] = holder{id: tree.ID(id), once: j.OnceFor > 0}
			}
		}
	}
	slices.SortFunc(jobs, func(a, b newJob) int { return cmp.Or(cmp.Compare(a.DedupKey, b.DedupKey), cmp.Compare(a.id(), b.id())) })
	return jobs
}

// yield marks the tree nodes whose keys are held as skipped, with their descendants, or else refuses the plan. A key may also be held by an
// earlier node of the plan.
//
// A once-only child goes without its key instead, because the check at its start knows the work by that key anyway. Suppose that a payout
// lists an order that was paid last week. Its job is inserted like the others, is skipped, and gives its parent the earlier result.
// But a tree in which all such work is taken is a repeated insert, whose other jobs must not run twice either.
func (in *insertion) yield(held map[string]holder) {
	in.reset()
	own, hasNewWork := map[string]holder{}, rootsWithNewWork(in.plan, held)
	for i := range in.plan.Specs {
		s := &in.plan.Specs[i]
		h, isHeld := held[s.DedupKey]
		first, isRepeated := own[s.DedupKey]
		if isRepeated && !isHeld && in.plan.InTree(i) {
			h, isHeld, in.yieldsToOwn = first, true, true
		}
		isHeld = isHeld && in.plan.InTree(i)
		switch {
		case isHeld && in.maySkip(i):
			in.out[i] = h.duplicate()
			in.out[i].Skipped = true
		case s.Parent >= 0 && in.out[s.Parent].Skipped:
			in.out[i] = Inserted{Skipped: true}
		case isHeld && s.OnceFor > 0 && h.isKnownAtStart() && (in.plan.FanOut || hasNewWork[s.Root]):
			if in.keyless == nil {
				in.keyless = map[int64]bool{}
			}
			in.keyless[in.ids[i]] = true
		case isHeld:
			in.refusal = &storetype.DuplicateError{Path: in.plan.Path(i), Key: s.DedupKey, ID: h.id, Completed: h.completed, Stalled: h.stalled}
			return
		case s.DedupKey != "" && !isRepeated && len(in.plan.Specs) > 1:
			own[s.DedupKey] = holder{id: tree.ID(in.ids[i]), once: s.OnceFor > 0}
		}
	}
}

// rootsWithNewWork returns the roots of the trees that have a once-only job whose key is free.
func rootsWithNewWork(p *tree.Plan, held map[string]holder) map[int]bool {
	roots := map[int]bool{}
	for i := range p.Specs {
		if s := &p.Specs[i]; s.OnceFor > 0 {
			_, isHeld := held[s.DedupKey]
			roots[s.Root] = roots[s.Root] || !isHeld
		}
	}
	return roots
}

// omitSkipped sets in.made, and returns the ids of its specs.
func (in *insertion) omitSkipped() []int64 {
	var skipped, kept []int
	for i := range in.out {
		if in.out[i].Skipped {
			skipped = append(skipped, i)
		}
	}
	in.made, kept = in.plan.Without(skipped)
	return pgdb.Column(kept, func(i int) int64 { return in.ids[i] })
}

// write inserts the jobs whose keys are free, and sets k.inserted.
func (k *keyedInsert) write(ctx context.Context, tx pgdb.Tx, jobs []newJob) error {
	if k.autocommit {
		var ids, inserted pgtype.FlatArray[int64]
		args := append(arrayArgs(jobs), int32(len(jobs)), k.keyWait)
		err := pgdb.QueryTx(ctx, tx, k.db.SQL(insertKeyedBatchSQL()), args, pgdb.ScanTxRow(&ids, &inserted))
		if err == nil {
			k.batch[0].out, k.inserted = newResults(ids), pgdb.SetOf(inserted)
		}
		return err
	}
	k.inserted = make(map[int64]bool, len(jobs))
	if err := queueChunks(ctx, tx, k.db.SQL(insertKeyedSQL()), jobs, readSet(k.inserted)); err != nil {
		return err
	}
	return pgdb.Flush(ctx, tx)
}

// skipLeaves skips the missed specs if nothing refers to them, and reports whether it did. That is so for optional leaves
// under existing parents, which have yet to count them, unless a refusal names one as a key's holder.
func (k *keyedInsert) skipLeaves(missed []member) bool {
	named := map[string]bool{}
	for _, in := range k.batch {
		if duplicate, ok := errors.AsType[*storetype.DuplicateError](in.refusal); ok {
			named[duplicate.Key] = true
		}
	}
	for _, m := range missed {
		if m.in.link == nil || m.Parent >= 0 || m.Children > 0 || !m.in.maySkip(m.index) || named[m.DedupKey] {
			return false
		}
	}
	for n, m := range missed {
		m.in.out[m.index] = Inserted{Skipped: true}
		if n+1 == len(missed) || missed[n+1].in != m.in {
			m.in.omitSkipped()
		}
	}
	return true
}

// required says which children a parent cannot run without: all, or those that wait for signals.
type required struct{ all, steps bool }

// maySkip reports whether spec i asks to be skipped if its key is held, and its parent does not require it.
func (in *insertion) maySkip(i int) bool {
	s := &in.plan.Specs[i]
	var r required
	if s.Parent >= 0 {
		p := &in.plan.Specs[s.Parent]
		r = required{all: p.OnMissing() == tree.MissingCancel, steps: p.OnDead != tree.Proceed && p.Tolerate == 0 && p.TolerateRatio == 0}
	} else if in.link != nil {
		r = in.link.requires
	}
	return s.OnDuplicate == tree.Skip && !r.all && (!r.steps || s.Kind != tree.SignalKind)
}

// holdersSQL uses jobs_dedup, jobs_stalled for waiting holders, and jobs_pkey for live parents: an inserting role may not read dead
// ones. It looks for completed holders only if some key has no live one. It takes no locks.
var holdersSQL = `WITH live AS (SELECT dedup_key, id, closing IS NOT NULL, CASE WHEN state = 'waiting' AND closing IS NULL
		THEN (SELECT true FROM {s}.jobs s WHERE s.root_id = j.root_id AND ` + jobsql.Stalled + ` LIMIT 1) END IS TRUE, ` + replaceable + `,
		CASE WHEN parent_id IS NOT NULL AND ` + jobsql.RequiresChildren(`(SELECT meta FROM {s}.jobs WHERE id = j.parent_id)`) + ` THEN kind ELSE '' END,
		current_setting('synchronous_standby_names') <> '', false, once_key IS NOT NULL
	FROM {s}.jobs j WHERE dedup_key = ANY ($1::text[]))
	SELECT dedup_key, job_id, false, false, false, '', current_setting('synchronous_standby_names') <> '', true, false
	FROM {s}.completed_holders($1::text[]) WHERE (SELECT count(*) FROM live) < cardinality($1::text[])
	UNION ALL SELECT * FROM live`

// holder is a job that holds a dedup key.
type holder struct {
	id          tree.ID
	terminating bool
	stalled     bool
	completed   bool
	replaceable bool
	once        bool   // it is live, and once-only under its key
	onlyBy      string // its kind, if its parent requires it: no other kind replaces it
}

// isKnownAtStart reports whether the check of another once-only job for its key will take it into account.
func (h holder) isKnownAtStart() bool { return h.once || h.completed }

// duplicate is the result for a spec whose key it holds.
func (h holder) duplicate() Inserted {
	return Inserted{ID: h.id, Duplicate: true, Closing: h.terminating, Stalled: h.stalled, Completed: h.completed}
}

// yieldsTo reports whether the spec replaces it.
func (h holder) yieldsTo(s *tree.Spec) bool {
	return h.replaceable && s.OnDuplicate == tree.Replace && (h.onlyBy == "" || h.onlyBy == s.Kind)
}

// findHolders finds the jobs that hold the keys, in a transaction whose commit waits until the standby has them. A new
// statement sees what has committed since the insert waited for it.
func (k *keyedInsert) findHolders(ctx context.Context, tx pgdb.Tx, keys []string) (found map[string]holder, err error) {
	var key string
	var h holder
	var synchronous bool
	var stalled []string
	found, known := make(map[string]holder, len(keys)), hasStandby(k.db)
	read := pgdb.ScanEach([]any{&key, (*int64)(&h.id), &h.terminating, &h.stalled, &h.replaceable, &h.onlyBy, &synchronous, &h.completed, &h.once},
		func() {
			if found[key] = h; h.stalled {
				stalled = append(stalled, key)
			}
		})
	for part := range slices.Chunk(keys, chunkRows) {
		lookUp := func(tx pgdb.Tx) error {
			return cmp.Or(pgdb.Queue(ctx, tx, k.db.SQL(holdersSQL), []any{part}, read), awaitStandby(ctx, k.db, tx))
		}
		if k.autocommit {
			err = pgdb.Pipeline(ctx, k.db, pgdb.TxOptions{Retry: pgdb.NoRetry}, lookUp)
		} else {
			err = cmp.Or(lookUp(tx), pgdb.Flush(ctx, tx))
		}
		if err != nil {
			return nil, err
		}
	}
	if synchronous && !known {
		pgdb.StateOf[replication](k.db).synchronous.Store(true)
		return k.findHolders(ctx, tx, keys)
	}
	if len(stalled) > 0 {
		return found, pgdb.QueryTx(ctx, tx, k.db.SQL(`SELECT {s}.note_refused_inserts($1::text[])`), []any{stalled}, pgdb.DiscardRows)
	}
	return found, nil
}

// snapshotTooOld explains the serialization failure that PostgreSQL returns, in a single-snapshot transaction, when a
// key's holder is not visible in the snapshot.
func snapshotTooOld(err error) error {
	if !pgdb.HasCode(err, "40001") || strings.Contains(err.Error(), "coppice: tenant") { // a tenant's move has the same code
		return err
	}
	return fmt.Errorf("a dedup key is held by a job that this transaction cannot see, because it began before that job was inserted or completed; "+
		"run the transaction again, use READ COMMITTED, or insert outside of it: %w", err)
}

// readSet returns a reader that adds a column of ids to set.
func readSet(set map[int64]bool) func(pgdb.RowScanner) error {
	var id int64
	return pgdb.ScanEach([]any{&id}, func() { set[id] = true })
}
