package engine

import (
	"context"
	"fmt"
	"iter"

	"github.com/coppicehq/coppice/engine/internal/batcher"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Children counts how a finalizer's children ended, and gives access to their results with [Results]. All of
// them have settled, or count as settled by the parent's policy for dead children.
type Children struct {
	Completed int
	Dead      int // in the dead-letter queue; nonzero only if the parent's policy allows dead children
	Cancelled int
	Removed   int // deleted from the dead-letter queue

	// Round limits [Results] and [Children.DeadJobs] to the children of one round of the parent. Zero means all rounds.
	// The counts always include all children.
	Round int

	job    *JobInfo // the parent
	runner *runner
	fence  jobsql.Fence // the parent's claim
	root   tree.ID
}

// InRound returns a copy of k that limits [Results] and [Children.DeadJobs] to one round, numbered from 1. The first
// round consists of the children that the job was inserted with, or those of its first [FanOut]. A child that died and
// was retried during a later round still belongs to its original round.
func (k *Children) InRound(round int) *Children {
	one := *k
	one.Round = round
	return &one
}

// Total is the number of children, however they ended.
func (k *Children) Total() int { return k.Completed + k.Dead + k.Cancelled + k.Removed }

// Result is one child's result.
type Result[T any] struct {
	ID    tree.ID
	Kind  string
	Key   string // the child's key; "": none
	Value T
}

// DeadChild is a child that is in the dead-letter queue.
type DeadChild struct {
	ID     tree.ID
	Kind   string
	Key    string // the child's key; "": none
	Reason tree.Reason
	Error  string // the last error
}

const (
	// resultsPage is the maximum number of results or dead children in memory at once.
	resultsPage = 1_000
	// firstResults limits the first page, which is read before the size of the results is known. Later pages aim at
	// resultsBytes, based on the previous page's mean: 1,000 results of the maximum size would take 256 MiB per running
	// finalizer.
	firstResults = 128
	resultsBytes = 8 << 20
	// maxResultsBytes ends a page whose results are much larger than expected.
	maxResultsBytes = firstResults * tree.MaxResultBytes
)

// resultsBatcher batches reads of first pages. Small trees have only one page, and 100 concurrent finalizers would
// otherwise use 100 connections.
type resultsBatcher = batcher.Batcher[attempt.ResultsQuery, attempt.ResultsPage]

func newResultsBatcher(env *workerEnv) *resultsBatcher {
	return &resultsBatcher{
		Name: "read results", MaxRows: 4 * resultsPage, MaxWait: batcher.DefaultMaxWait, Disabled: env.client.db.PoolHasPrepareHook(),
		Size: func(q attempt.ResultsQuery) (rows, bytes int) { return q.Limit, 0 },
		Exec: func(ctx context.Context, queries []attempt.ResultsQuery) ([]attempt.ResultsPage, error) {
			return env.store.Results(ctx, queries)
		},
	}
}

// Results yields the results of the completed children in child order, decoded as T. It omits children without a
// result, including those whose handler returned a nil slice, map or pointer. Results are read one page at a time, so
// memory use is bounded.
//
// A result that cannot be decoded yields an error with the child's id, and the iteration can continue. A database error
// or [ErrDecrypt] ends the iteration, except that an unreachable database is retried until ctx ends.
//
// For children of several kinds, use T = json.RawMessage and decode by Kind. A JSON object that has fields, but none of T's,
// cannot be decoded.
func Results[T any](ctx context.Context, kids *Children) iter.Seq2[Result[T], error] {
	return func(yield func(Result[T], error) bool) {
		var after tree.ID
		for limit := min(firstResults, kids.Completed+1); ; {
			var page []storetype.ResultRow
			var cut bool
			// A lost claim is an error: the results are deleted when another run of the parent completes.
			err := kids.runner.retryFenced(ctx, kids.fence, func(ctx context.Context) (held bool, err error) {
				read := kids.runner.results.DoAlone
				if after == 0 {
					read = kids.runner.results.Do
				}
				got, err := read(ctx, attempt.ResultsQuery{
					Worker: kids.runner.ID(), Parent: kids.fence, Round: kids.Round, After: after, Limit: limit, MaxBytes: maxResultsBytes,
				})
				page, cut = got.Rows, got.Cut
				return got.Held, err
			})
			if err != nil {
				yield(Result[T]{}, err)
				return
			}
			size := 1
			for _, row := range page {
				size += len(row.Value)
				r := Result[T]{ID: row.ChildID, Kind: row.Kind, Key: row.Key}
				err := kids.job.decodePayload(payload.Result(row.Kind), row.Value, &r.Value)
				if err != nil {
					err = fmt.Errorf("decode the result of child %d (kind %q): %w", row.ChildID, row.Kind, err)
				}
				if !yield(r, err) || isDecryptError(err) {
					return
				}
			}
			if len(page) < limit && !cut {
				return
			}
			after, limit = page[len(page)-1].ChildID, min(max(resultsBytes/(size/len(page)+1), 1), resultsPage)
		}
	}
}

// DeadJobs yields the dead children in child order, reading one page at a time. [Children.InRound] limits it to one
// round. An error ends the iteration.
func (k *Children) DeadJobs(ctx context.Context) iter.Seq2[DeadChild, error] {
	return func(yield func(DeadChild, error) bool) {
		var after tree.ID
		for {
			var page []attempt.DeadChild
			err := k.runner.retryFenced(ctx, k.fence, func(ctx context.Context) (held bool, err error) {
				r := k.runner
				page, held, err = r.store.DeadChildren(ctx, r.ID(), k.fence, k.root, k.Round, after, resultsPage)
				return held, err
			})
			if err != nil {
				yield(DeadChild{}, err)
				return
			}
			for _, d := range page {
				if !yield(DeadChild(d), nil) {
					return
				}
			}
			if len(page) < resultsPage {
				return
			}
			after = page[len(page)-1].ID
		}
	}
}
