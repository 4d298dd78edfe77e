package engine

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Inserter inserts jobs, adds children to open jobs and seals them, in its own transactions or in the caller's. Get one
// from a [Client]. The zero value and an Inserter for a nil transaction return errors.
type Inserter struct {
	client *Client
	tx     store.Tx // nil: uses its own transactions
	noTx   bool     // the caller passed a nil transaction; nothing may be inserted without one
	ownTx  bool     // tx belongs to another package of Coppice, which wakes the workers itself
	tenant string   // "": none
}

func (i Inserter) in(tx store.Tx, isNil bool) Inserter {
	return Inserter{client: i.client, tx: tx, noTx: isNil, tenant: i.tenant}
}

// usable returns an error if the inserter cannot write.
func (i Inserter) usable() error {
	switch {
	case i.client == nil:
		return errors.New("the inserter has no client; use one of NewClient, or what its InTx returns")
	case i.noTx:
		return errors.New("the transaction is nil")
	}
	return nil
}

// Receipt is the result of inserting one node.
type Receipt struct {
	// ID is the id of the job, or of the tree's root. For a duplicate, it is the id of the job that holds the key.
	ID tree.ID
	// Duplicate is true if another job held the dedup key, so nothing was inserted.
	Duplicate bool
	// Closing is true if the key's holder is terminating: it is being cancelled or stopped and will not run again. To get
	// the work done, insert the job again after the holder has ended ([Wait]).
	Closing bool
	// Stalled is true if the key's holder is waiting and a dead letter blocks its tree. Every insert with that key is a
	// duplicate until the dead letter is retried or deleted.
	Stalled bool
	// Replaced is true if a live job held the dedup key and was replaced in place (tree.Replace).
	Replaced bool
	// Signal reports whether workers were notified of the new jobs.
	Signal Signal
	// Skipped lists the nodes that were left out of the tree because other jobs hold their dedup keys (tree.Skip).
	Skipped []SkippedNode
	// IDs lists the ids of the node and its descendants in preorder: each node before its children, and each branch
	// before the next. Skipped nodes have id 0. For a duplicate, it contains only the holder's id.
	IDs []tree.ID
	// Completed is true if the key's holder has completed, and keeps the key for a period (tree.DedupFor). [Wait] returns its
	// result while the history has it, and otherwise [ErrNotKept].
	Completed bool
}

// SkippedNode is a node that was left out of its tree, along with its descendants.
type SkippedNode struct {
	Path string  // as returned by tree.Plan.Path
	Key  string  // its dedup key
	ID   tree.ID // the job that holds the key
	// Closing and Stalled describe the key's holder, as in [Receipt].
	Closing, Stalled bool
}

// DuplicateError is returned when a whole tree is rejected because another job holds the dedup key of one of its nodes.
type DuplicateError = storetype.DuplicateError

// Insert inserts a job, or a whole tree, in one transaction. All limits are checked before anything is
// written. If another job holds the dedup key of a single job, nothing is inserted and the [Receipt] names
// that job; a tree with such a node is rejected (see [tree.OnDuplicate] for other policies).
//
// Errors: [*tree.InvalidError], [*DuplicateError], [ErrTenant], *migrations.MissingError, or a database error. If the connection
// broke, the job may or may not exist; with a dedup key it is safe to insert it again.
//
// Once the insert has been sent, only ctx limits the wait for the response. Give ctx a deadline if the network may
// drop connections silently.
func (i Inserter) Insert(ctx context.Context, node *tree.Node) (Receipt, error) {
	out, err := i.InsertMany(ctx, node)
	if err != nil {
		return Receipt{}, err
	}
	return out[0], nil
}

// InsertMany inserts several jobs and trees in one transaction, like Insert, and returns a receipt for each,
// in order.
func (i Inserter) InsertMany(ctx context.Context, nodes ...*tree.Node) ([]Receipt, error) {
	if err := i.findTenant(ctx); err != nil {
		return nil, fmt.Errorf("coppice: insert: %w", err)
	}
	plan, err := tree.NewPlan(nodes...)
	if err != nil {
		return nil, i.client.db.Cipher().RedactPlanError(err)
	}
	call, err := i.client.beginInsert(ctx, plan, 0, i.tx != nil)
	if err != nil {
		return nil, err
	}
	var rows []enqueue.Inserted
	var handover *insertHandover
	if i.tx != nil {
		var txID pgdb.TxID
		rows, txID, err = enqueue.InsertTxWithID(ctx, i.client.db, i.tx, plan)
		if err == nil && !i.ownTx {
			i.client.commits.Watch(txID, plan.Queues())
		}
	} else {
		began := time.Now()
		rows, handover, err = i.client.insertOrHandOver(ctx, plan)
		i.client.inserted(began, err)
	}
	if err != nil && i.followTenant(ctx, err) {
		rows, handover, err = i.client.insertOrHandOver(ctx, plan)
	}
	if err != nil {
		err = cluster.ExplainNoTenant(ctx, i.client.root.db, i.tenant, err)
		call.end(nil, Streamed{}, err)
		return nil, err
	}
	signal := Signal{Cause: ErrInTransaction}
	if handover != nil {
		signal = Signal{Sent: true}
		defer handover.start(ctx) // after AfterInsert is queued, which thus precedes the hooks of the job's attempt
	} else if i.tx == nil {
		signal = i.client.signal(plan.Queues(), wakeFor(plan))
	}
	out := receipts(plan, rows)
	for n := range out {
		if !out[n].Duplicate || out[n].Replaced {
			out[n].Signal = signal
		}
	}
	call.end(out, Streamed{}, nil)
	if job := JobFrom(ctx); job != nil && job.runner != nil {
		job.runner.settler.PauseLinger()
		job.runner.logs.warnIfOwnDuplicate(job, out)
	}
	return out, nil
}

func receipts(plan *tree.Plan, rows []enqueue.Inserted) []Receipt {
	ids := make([]tree.ID, len(rows))
	for n, r := range rows {
		ids[n] = r.ID
	}
	out := make([]Receipt, 0, plan.Roots)
	for from := 0; from < len(rows); {
		to := from + 1
		for to < len(rows) && plan.Specs[to].Root == from {
			to++
		}
		root := rows[from]
		r := Receipt{ID: root.ID, Duplicate: root.Duplicate, Closing: root.Closing, Stalled: root.Stalled, Replaced: root.Replaced}
		r.Completed = root.Completed
		for i := from + 1; i < to && !r.Duplicate; i++ {
			if rows[i].Duplicate { // a duplicate below an inserted root was skipped
				r.Skipped = append(r.Skipped, SkippedNode{
					Path: plan.Path(i), Key: plan.Specs[i].DedupKey, ID: rows[i].ID, Closing: rows[i].Closing, Stalled: rows[i].Stalled,
				})
				ids[i] = 0
			}
		}
		if r.IDs = ids[from:to:to]; r.Duplicate {
			r.IDs = ids[from : from+1 : from+1]
		}
		out = append(out, r)
		from = to
	}
	return out
}

// AddChildren adds children, with everything below them, to a job that was inserted with tree.Open and is
// not sealed, in one transaction. A child with the key of a current or former child is not created again, so a
// producer that uses keys can start over after a crash, even if the job has since been sealed.
//
// In the caller's transaction ([Client.InTx]), the parent stays locked until the commit, which delays the outcomes
// of its other children, so commit soon, and add to several parents in id order. Do not change the parent outside this
// transaction meanwhile, because that would wait for the commit. The transaction remains usable after any of the first
// four errors below.
//
// Errors: [*NotOpenError], [*DeadChildError], [*DuplicateError], [*tree.InvalidError], or a database error.
func (i Inserter) AddChildren(ctx context.Context, parent tree.ID, children ...*tree.Node) (Streamed, error) {
	out := Streamed{ID: parent}
	if err := i.findJob(ctx, parent); err != nil {
		return out, fmt.Errorf("coppice: add children to job %d: %w", parent, err)
	}
	plan, err := tree.NewFanOut(children...)
	if err != nil {
		return out, i.client.db.Cipher().RedactPlanError(err)
	}
	call, err := i.client.beginInsert(ctx, plan, parent, i.tx != nil)
	if err != nil {
		return out, err
	}
	var added *enqueue.AddResult
	if i.tx == nil {
		added, err = i.client.addPlan(ctx, parent, plan)
	} else if added, err = enqueue.AddChildrenTx(ctx, i.client.db, i.tx, parent, plan); err == nil {
		i.wakeOnCommit(ctx, added.Woken)
	}
	if err == nil {
		out.count(added)
		out.IDs = added.IDs
	}
	call.end(nil, out, err)
	return out, err
}

// Seal declares that an open job gets no more children. The job runs when its children have
// settled, or fails if too many of them have died. Seal may be repeated, even after the job has completed. In the
// caller's transaction ([Client.InTx]), it takes effect at the commit, and the notes on locks in
// AddChildren apply. Errors: [*NotOpenError], or a database error.
func (i Inserter) Seal(ctx context.Context, parent tree.ID) error {
	if err := i.findJob(ctx, parent); err != nil {
		return fmt.Errorf("coppice: seal job %d: %w", parent, err)
	}
	if i.tx != nil {
		woken, err := enqueue.SealTx(ctx, i.client.db, i.tx, parent)
		if err == nil {
			i.wakeOnCommit(ctx, woken)
		}
		return err
	}
	ctx, end := ignoreStopRequest(ctx) // a failing job stops its children, and the caller may be one of them
	defer end()
	sealed, err := enqueue.Seal(ctx, i.client.db, parent)
	i.client.notify(sealed.Woken, sealed.Ended)
	return err
}
