package engine

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/tree"
)

// Insertion is a group of jobs that are written together: the nodes of one Insert, InsertMany or AddChildren, the parent
// or one chunk of a stream, or the children of a fan-out.
type Insertion struct {
	// ParentID is the existing job that gets the children, or 0 if the jobs are new roots and their descendants.
	ParentID tree.ID
	// From is the attempt that inserts the jobs, by a fan-out or with its handler's context. Otherwise it is nil.
	From *JobInfo
	// FanOut is set if the jobs are the children that From returned with [FanOut] or [FanOutOpen], or passed to [FanOutTx].
	FanOut bool
	// InTx is set if the jobs are written in the caller's transaction.
	InTx bool

	client *Client
	plan   *tree.Plan
	frozen atomic.Bool // the BeforeInsert hooks have returned

	planned *[]map[string]string // each job's metadata before the first Apply; a pointer keeps the type comparable
}

// Len returns the number of jobs, including descendants.
func (in *Insertion) Len() int { return len(in.plan.Specs) }

// Jobs yields the jobs with their indexes, each before its children. Do not modify their slices and maps; use
// [Insertion.Apply].
func (in *Insertion) Jobs() iter.Seq2[int, tree.Spec] { return slices.All(in.plan.Specs) }

// Apply applies options, such as tree.Meta, to the job at index i. They win over the job's own. It works only during
// [Hooks.BeforeInsert]. If the result is not valid (see [tree.Plan.Apply]), the job is unchanged, and the hook may ignore
// the error or return it.
//
// A new subject or origin passes to the descendants that had the old one, once all hooks have returned. Until then a hook can
// still tell which of them have none, and give them their own.
func (in *Insertion) Apply(i int, options ...tree.Option) error {
	switch {
	case in.frozen.Load():
		return errors.New("coppice: jobs can be changed only during BeforeInsert")
	case i < 0 || i >= in.Len():
		return fmt.Errorf("coppice: the insert has no job at index %d; it has %d jobs", i, in.Len())
	}
	if in.planned == nil && in.Len() > 1 {
		metas := make([]map[string]string, in.Len())
		for j := range metas {
			metas[j] = in.plan.Specs[j].Meta
		}
		in.planned = &metas
	}
	return in.client.db.Cipher().RedactPlanError(in.plan.Apply(i, options...))
}

// inheritChanges gives each job the new subject and origin of its parent, unless its node or a hook gave it others.
func (in *Insertion) inheritChanges() {
	if in.planned == nil {
		return
	}
	for i, planned := range *in.planned {
		s := &in.plan.Specs[i]
		if s.Parent < 0 {
			continue
		}
		for _, key := range [...]string{tree.MetaSubject, tree.MetaOrigin} {
			before, after := (*in.planned)[s.Parent][key], in.plan.Specs[s.Parent].Meta[key]
			if after != before && after != "" && planned[key] == before && s.Meta[key] == before {
				tree.Meta(key, after)(s)
			}
		}
	}
}

// InsertResult is how an [Insertion] ended.
type InsertResult struct {
	// Receipts has one receipt for each new root, if the insert succeeded and its ParentID is 0.
	Receipts []Receipt
	// Children counts the children of ParentID that were written, even if there is an error. Its IDs are set only for
	// AddChildren.
	Children Streamed
	// Err is why the insert failed or was refused. It is [ErrClaimLost] for the fan-out of a lost claim.
	Err error
	// Began and Took include the BeforeInsert hooks. They are by the local clock.
	Began time.Time
	Took  time.Duration
}

// insertCall is an insert in progress, as hooks see it. It is nil if there are none.
type insertCall struct {
	in    Insertion
	sets  []*hookSet
	ctx   context.Context //nolint:containedctx // from BeforeInsert, for AfterInsert
	began time.Time
}

// beginInsert runs the BeforeInsert hooks for a plan. Unless it returns an error, the caller must call end.
func (c *Client) beginInsert(ctx context.Context, plan *tree.Plan, parent tree.ID, inTx bool) (*insertCall, error) {
	hooks := c.hooks.load()
	if !hooks.inserts {
		return nil, nil
	}
	call := &insertCall{in: Insertion{ParentID: parent, From: JobFrom(ctx), InTx: inTx, client: c, plan: plan}, sets: hooks.sets}
	return call.begin(ctx)
}

// beginFanOut is beginInsert for the children that an attempt gives its own job.
func (c *Client) beginFanOut(ctx context.Context, from *JobInfo, plan *tree.Plan, inTx bool) (*insertCall, error) {
	hooks := c.hooks.load()
	if !hooks.inserts {
		return nil, nil
	}
	if !inTx { // the handler has returned, so its context has ended
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), from.runner.config.Lease)
		defer cancel()
	}
	call := &insertCall{in: Insertion{ParentID: from.ID, From: from, FanOut: true, InTx: inTx, client: c, plan: plan}, sets: hooks.sets}
	return call.begin(ctx)
}

func (c *insertCall) begin(ctx context.Context) (*insertCall, error) {
	c.ctx, c.began = ctx, time.Now()
	err := c.runBefore()
	c.in.frozen.Store(true)
	if err != nil {
		err = fmt.Errorf("coppice: insert refused by a hook: %w", err)
		c.end(nil, Streamed{ID: c.in.ParentID}, err)
		return nil, err
	}
	c.in.inheritChanges()
	return c, nil
}

func (c *insertCall) runBefore() (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = panicError(p)
		}
	}()
	for _, set := range c.sets {
		if set.BeforeInsert == nil {
			continue
		}
		ctx, err := set.BeforeInsert(c.ctx, &c.in)
		if ctx != nil {
			c.ctx = ctx
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// end queues the AfterInsert hooks.
func (c *insertCall) end(receipts []Receipt, children Streamed, err error) {
	if c == nil {
		return
	}
	took := time.Since(c.began)
	for _, set := range c.sets {
		if set.AfterInsert == nil {
			continue
		}
		// Copy the lists, which belong to the caller.
		result := InsertResult{Receipts: slices.Clone(receipts), Children: children, Err: err, Began: c.began, Took: took}
		result.Children.IDs = slices.Clone(children.IDs)
		for i := range result.Receipts {
			r := &result.Receipts[i]
			r.IDs, r.Skipped = slices.Clone(r.IDs), slices.Clone(r.Skipped)
		}
		size := eventBytes*(1+c.in.Len()) + bytesOf(c.in.plan)
		set.queue.Add("AfterInsert", size, func() { set.AfterInsert(context.WithoutCancel(c.ctx), &c.in, result) })
	}
}
