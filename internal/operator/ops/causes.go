package ops

import (
	"context"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/causes"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
)

// spanning returns a context in which [cluster.ReadSpan] is [Each]. For a single server or node, that is ctx.
func (s *Session) spanning(ctx context.Context) (context.Context, error) {
	if is, err := cluster.Is(ctx, s.db()); !is {
		return ctx, err
	}
	return cluster.WithSpan(ctx, func(read func(*pgdb.DB) (any, error)) ([]any, error) {
		return Each(ctx, s, func(node *Session) (any, error) { return read(node.db()) })
	}), nil
}

// Classify returns a context in which all nodes agree on the causes and their ids. The session's first call finds them.
func (s *Session) Classify(ctx context.Context) (context.Context, error) {
	if s.classes == nil {
		all, err := s.spanning(ctx)
		if err != nil || !cluster.HasSpan(all) {
			return ctx, err
		}
		if s.classes, err = deadletter.Classify(all, s.db()); err != nil {
			return ctx, err
		}
	}
	return s.classes.In(ctx), nil
}

func (s *Session) spanningCauses(ctx context.Context) (context.Context, error) {
	ctx, err := s.Classify(ctx)
	if err != nil {
		return ctx, err
	}
	return s.spanning(ctx)
}

// Causes is [dlq.Letters.Causes] for all nodes.
func (s *Session) Causes(ctx context.Context, f deadletter.DeadFilter, limit int) (*deadletter.DeadCauseList, error) {
	ctx, err := s.spanningCauses(ctx)
	if err != nil {
		return nil, err
	}
	return causes.List(ctx, s.db(), f, limit)
}

// Breakdown is [dlq.Letters.Breakdown] for all nodes.
func (s *Session) Breakdown(ctx context.Context, f deadletter.DeadFilter, limit int) (*causes.Report, error) {
	ctx, err := s.spanningCauses(ctx)
	if err != nil {
		return nil, err
	}
	return causes.Read(ctx, s.db(), f, limit)
}

// Compare is [dlq.Letters.Compare] for all nodes.
func (s *Session) Compare(ctx context.Context, f deadletter.DeadFilter, queues []string) (dlqtype.Comparison, error) {
	ctx, err := s.spanning(ctx)
	if err != nil {
		return dlqtype.Comparison{}, err
	}
	return causes.Compare(ctx, s.db(), f, queues)
}

// QuickFilter returns f if the tallies count its matches. Otherwise it returns a sample, and whether more may match.
func (s *Session) QuickFilter(ctx context.Context, f deadletter.DeadFilter) (_ deadletter.DeadFilter, partial bool, err error) {
	if err := s.prepare(ctx, &f); err != nil || deadletter.IsTallied(f) {
		return f, false, err
	}
	if ctx, err = s.spanning(ctx); err != nil {
		return f, false, err
	}
	return deadletter.RandomSample(ctx, s.db(), f, QuickMatches)
}

// prepare is [deadletter.Prepare] with the causes of all nodes.
func (s *Session) prepare(ctx context.Context, f *deadletter.DeadFilter) (err error) {
	if f.Causes != nil || len(f.ExcludeCauses) > 0 {
		if ctx, err = s.Classify(ctx); err != nil {
			return err
		}
	}
	return deadletter.Prepare(ctx, s.db(), f)
}
