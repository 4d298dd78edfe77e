package drive

import (
	"context"

	"golang.org/x/sync/errgroup"
)

// InsertEach inserts a batch one job at a time from several goroutines, for systems without a batch insert.
func InsertEach(ctx context.Context, s SingleInserter, goroutines, from, to int) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(goroutines)
	for n := from; n < to && ctx.Err() == nil; n++ {
		group.Go(func() error { return s.InsertOne(ctx, n) })
	}
	return group.Wait()
}
