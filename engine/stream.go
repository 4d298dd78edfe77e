package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/coppicehq/coppice/engine/internal/ctxerr"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Limits on one chunk (transaction) of a stream. A chunk is written when it reaches maxStreamChunk children,
// streamNodes jobs or streamBytes of args, or when a child arrives streamWait or more after its first. A stream
// therefore holds at most these limits plus one child in memory.
const (
	maxStreamChunk = 2_000
	streamNodes    = 10_000
	streamBytes    = 4 << 20
	streamWait     = time.Second

	// firstStreamChunk is the number of children in the first chunk. It is small so that they start soon.
	firstStreamChunk = 100
)

// NotOpenError is returned when a job cannot be given children or sealed because it is not open.
type NotOpenError = storetype.NotOpenError

// Streamed counts what a stream, or [Inserter.AddChildren], did.
type Streamed struct {
	ID    tree.ID // the parent
	Made  int     // children that are new
	Found int     // children whose keys already existed, including those added earlier by this stream
	// Dead counts children whose keys belong to dead letters. They are not created again, and the parent's policy for
	// dead children applies to them.
	Dead int
	// Skipped counts children that were left out because other jobs hold their dedup keys (tree.Skip).
	Skipped int
	// IDs lists the ids of the children passed to AddChildren, in order, including those that already existed. Skipped
	// children have id 0. It is nil for streams.
	IDs []tree.ID
}

// total is how many children were given.
func (s *Streamed) total() int { return s.Made + s.Found + s.Dead + s.Skipped }

func (s *Streamed) count(added *enqueue.AddResult) {
	s.Made += added.Made
	s.Found += added.Found
	s.Skipped += added.Skipped
}

// StreamError is returned when a stream stops before its end. The parent stays open, and the children already added
// run. Continue the stream with [Client.ContinueStream], or cancel the tree. Otherwise the parent is dead-lettered at
// its seal deadline (tree.Open).
type StreamError struct {
	Streamed
	Err error
}

func (e *StreamError) Error() string {
	var notOpen *NotOpenError
	if errors.As(e.Err, &notOpen) { // there is nothing to continue
		return fmt.Sprintf("coppice: the stream into job %d stopped after %d children: %v", e.ID, e.total(), e.Err)
	}
	return fmt.Sprintf("coppice: the stream into job %d stopped after %d children; continue it with ContinueStream, or cancel the job: %v",
		e.ID, e.total(), e.Err)
}

// Unwrap returns what stopped the stream.
func (e *StreamError) Unwrap() error { return e.Err }

var errNoChildren = errors.New("the iterator is nil; one that yields nothing is a stream without children")

// Stream inserts a parent, adds all children that the iterator yields, and seals the parent. The parent runs when the
// last child has settled.
//
// Children are inserted in chunks, one transaction each, so the first ones run while others are still being produced,
// and memory does not grow with the length of the stream. A chunk has at most 2,000 children. It ends early at 10,000
// jobs, at 4 MiB of args, or when a child arrives a second or more after the chunk's first. Chunks shrink if the server
// cancels them (statement_timeout).
//
// The parent's seal deadline (tree.Open) is extended as children arrive, so it limits how long the stream may be idle.
//
// The stream stops if the iterator yields an error or ctx ends. Errors: as for Insert until the parent is inserted, and
// [*StreamError] after that.
func (c *Client) Stream(ctx context.Context, parent *tree.Node, children iter.Seq2[*tree.Node, error]) (Streamed, error) {
	if parent != nil {
		parent = parent.With(func(s *tree.Spec) {
			s.SealBy = cmp.Or(s.SealBy, tree.DefaultSealBy)
		})
	}
	if children == nil {
		return Streamed{}, fmt.Errorf("coppice: stream: %w", errNoChildren)
	}
	plan, err := tree.NewPlan(parent)
	if err != nil {
		return Streamed{}, c.db.Cipher().RedactPlanError(err)
	}
	call, err := c.beginInsert(ctx, plan, 0, false)
	if err != nil {
		return Streamed{}, err
	}
	began := time.Now()
	rows, err := enqueue.Insert(ctx, c.db, plan)
	c.inserted(began, err)
	if err != nil {
		err = cluster.ExplainNoTenant(ctx, c.db, "", err)
		call.end(nil, Streamed{}, err)
		return Streamed{}, err
	}
	call.end(receipts(plan, rows), Streamed{}, nil)
	if rows[0].Duplicate {
		return Streamed{}, &DuplicateError{
			Path: plan.Path(0), Key: plan.Specs[0].DedupKey, ID: rows[0].ID, Completed: rows[0].Completed, Stalled: rows[0].Stalled,
		}
	}
	c.Wake(plan.Queues()...)
	out, err := c.stream(ctx, rows[0].ID, plan.Specs[0].SealBy, children)
	return c.sealStream(ctx, out, err)
}

// ContinueStream adds children to an open job and seals it, like [Client.Stream]. Where others add children too, use
// [Client.AddStream]: the first to seal the job would shut them out.
//
// Children with keys (tree.Key) are created only once, so an interrupted stream of them can be repeated from the start.
// Without keys, it must resume where it stopped, and after a broken connection it is unknown whether the last chunk was
// inserted.
//
// The parent's time limit for sealing restarts with this call and as children arrive. That limit is at most a day, and
// may be longer than the one given to tree.Open if the deadline has been extended before.
//
// If the parent is already sealed, a repeated stream succeeds as long as it has no new child, and otherwise fails with
// a [*NotOpenError]. Skipped children (tree.Skip) count as new. If the error's State is tree.Completed, an earlier
// stream had finished, though its response may have been lost.
func (c *Client) ContinueStream(ctx context.Context, parent tree.ID, children iter.Seq2[*tree.Node, error]) (Streamed, error) {
	out, err := c.AddStream(ctx, parent, children)
	return c.sealStream(ctx, out, err)
}

// AddStream is like [Client.ContinueStream] but does not seal the job. Use it for a job that gets children from several
// streams, and call [Inserter.Seal] when all of them have finished.
func (c *Client) AddStream(ctx context.Context, parent tree.ID, children iter.Seq2[*tree.Node, error]) (Streamed, error) {
	sealBy, err := onJob(ctx, c, parent, func(on *Client) (time.Duration, error) {
		c = on
		return c.timeToSeal(ctx, parent)
	})
	if err == nil && sealBy > 0 {
		err = c.keepStreaming(ctx, parent, sealBy)
	}
	if err != nil {
		out := Streamed{ID: parent}
		return out, &StreamError{out, err}
	}
	return c.stream(ctx, parent, sealBy, children)
}

// timeToSeal returns how long an open job was given to be sealed, calculated as in a restore. This includes earlier
// extensions, so it is capped; otherwise a dead producer would take ever longer to detect. It returns 0 if the job is
// not open, which is reported when children are added.
func (c *Client) timeToSeal(ctx context.Context, parent tree.ID) (time.Duration, error) {
	row, err := c.store.Job(ctx, parent)
	if errors.Is(err, store.ErrNotFound) {
		return 0, nil
	}
	if err != nil || row.State != tree.Waiting || row.Sealed || row.SealBy == nil {
		return 0, err
	}
	since := row.CreatedAt
	for _, later := range []*time.Time{row.AgeFrom, row.StartedAt} {
		if later != nil && later.After(since) {
			since = *later
		}
	}
	return min(max(row.SealBy.Sub(since), time.Second), tree.DefaultSealBy), nil
}

// keepStreaming is like KeepOpen but accepts a sealed parent, because all of the stream's children may already exist.
func (c *Client) keepStreaming(ctx context.Context, parent tree.ID, sealBy time.Duration) error {
	err := c.KeepOpen(ctx, parent, sealBy)
	var notOpen *NotOpenError
	if errors.As(err, &notOpen) && notOpen.Sealed {
		return nil
	}
	return err
}

// sealStream seals the parent of a stream that came to its end without an error.
func (c *Client) sealStream(ctx context.Context, out Streamed, err error) (Streamed, error) {
	if err != nil {
		return out, err
	}
	if err := c.Seal(ctx, out.ID); err != nil {
		return out, &StreamError{out, err}
	}
	return out, nil
}

// stream adds children and keeps extending the parent's seal deadline by sealBy, which is 0 if the parent is not open.
func (c *Client) stream(
	ctx context.Context, parent tree.ID, sealBy time.Duration, children iter.Seq2[*tree.Node, error],
) (Streamed, error) {
	out := Streamed{ID: parent}
	if children == nil {
		return out, &StreamError{out, errNoChildren}
	}
	var chunk tree.FanOutBuilder
	var since time.Time // when the chunk's first child came
	limit, size := firstStreamChunk, &pgdb.BatchSize{}
	maxBytes := cmp.Or(int(enqueue.StreamBytes(c.db).Load()), streamBytes)
	extendedAt := time.Now()
	add := func() error {
		limit = min(4*limit, maxStreamChunk)
		plan, err := chunk.Plan()
		if err != nil {
			return err
		}
		call, err := c.beginInsert(ctx, plan, parent, false)
		if err != nil {
			return err
		}
		added := Streamed{ID: parent}
		err = c.addChunk(ctx, &added, plan, size)
		call.end(nil, added, err)
		out.Made, out.Found = out.Made+added.Made, out.Found+added.Found
		out.Dead, out.Skipped = out.Dead+added.Dead, out.Skipped+added.Skipped
		return err
	}
	for child, err := range children {
		if err == nil && ctx.Err() != nil {
			err = ctxerr.Of(ctx)
		}
		if chunk.Children() == 0 {
			since = time.Now()
		}
		if err == nil {
			var fit tree.Fit
			if fit, err = chunk.Add(child); fit == tree.FitLater {
				if err = add(); err == nil {
					fit, err = chunk.Add(child)
				}
			}
			err = c.db.Cipher().RedactPlanError(err)
			switch fit {
			case tree.FitFound:
				out.Found++
			case tree.FitSkipped:
				out.Skipped++
			}
		}
		if err == nil && (chunk.Children() >= size.Limit(limit) || chunk.Nodes() >= streamNodes || chunk.ArgsBytes() >= maxBytes ||
			time.Since(since) >= streamWait) {
			err = add()
		}
		if err == nil && sealBy > 0 && time.Since(extendedAt) > sealBy/10 {
			// Extend even if no chunk was written, because the next child may take a long time.
			extendedAt, err = time.Now(), c.keepStreaming(ctx, parent, sealBy)
		}
		if err != nil {
			return out, &StreamError{out, err}
		}
	}
	if chunk.Children() > 0 {
		if err := add(); err != nil {
			return out, &StreamError{out, err}
		}
	}
	return out, nil
}

// addChunk inserts a chunk, splitting it in half if the server cancels the statement.
func (c *Client) addChunk(ctx context.Context, out *Streamed, plan *tree.Plan, size *pgdb.BatchSize) error {
	for {
		added, err := c.addPlan(ctx, out.ID, plan)
		if err == nil {
			size.Grow(plan.Roots)
			out.count(added)
			return nil
		}
		if pgdb.IsStatementCancelled(err) && plan.Roots > 1 {
			size.Shrink(plan.Roots)
			first, second := halves(plan)
			if err := c.addChunk(ctx, out, first, size); err != nil {
				return err
			}
			return c.addChunk(ctx, out, second, size)
		}
		var dead *DeadChildError
		if !errors.As(err, &dead) {
			return err
		}
		// A continued stream may find that some of its children have died. They must not block the others.
		out.Dead += len(dead.Places)
		if plan, _ = plan.Without(dead.Places); len(plan.Specs) == 0 {
			return nil
		}
	}
}

// halves splits a plan's children, with their descendants, into two plans.
func halves(plan *tree.Plan) (first, second *tree.Plan) {
	var children []int
	for i := range plan.Specs {
		if plan.Specs[i].Parent < 0 {
			children = append(children, i)
		}
	}
	half := len(children) / 2
	first, _ = plan.Without(children[half:])
	second, _ = plan.Without(children[:half])
	return first, second
}

func (c *Client) addPlan(ctx context.Context, parent tree.ID, plan *tree.Plan) (*enqueue.AddResult, error) {
	began := time.Now()
	added, err := enqueue.AddChildren(ctx, c.db, parent, plan)
	c.inserted(began, err)
	if err == nil {
		c.Wake(added.Woken...)
	}
	return added, err
}

// KeepOpen extends an open job's seal deadline to at least d from now. d must be positive and at most tree.MaxDuration.
// A producer that may need longer than tree.Open allowed should call it periodically. Errors: [*NotOpenError].
func (c *Client) KeepOpen(ctx context.Context, parent tree.ID, d time.Duration) error {
	_, err := onJob(ctx, c, parent, func(c *Client) (None, error) { return None{}, enqueue.KeepOpen(ctx, c.db, parent, d) })
	return err
}
