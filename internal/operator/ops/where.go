package ops

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
)

// whereField is the field of a filter that takes conditions. Their ages count from now, so that a plan, its change and all nodes of
// a cluster agree on them.
func whereField(to *[]string, now time.Time) Field {
	const help = `meeting this condition, e.g. 'args.site=7'; repeat to require several`
	return Field{"where", "string", help, into(to, func(texts []string) ([]string, error) {
		fixed, err := where.Fix(texts, now)
		if err != nil { // the front end names the field instead
			return nil, errors.New(strings.TrimPrefix(err.Error(), store.ErrBadFilter.Error()+": "))
		}
		return fixed, nil
	})}
}

// ResolveWhere checks the conditions of a filter that has no [Field] list, and resolves their ages. Errors: *input.FieldError.
func (s *Session) ResolveWhere(ctx context.Context, texts []string) ([]string, error) {
	if len(texts) == 0 {
		return nil, nil
	}
	return parseNow(ctx, s, Values{"where": texts}, func(v Values, now time.Time) (fixed []string, err error) {
		err = v.parse([]Field{whereField(&fixed, now)})
		return fixed, err
	})
}

// UnevaluatedDead counts, on all nodes, the dead letters for which the Where of f cannot be evaluated. With quick it examines a
// bounded number. That suits a list with further pages, which has not read all dead letters either. It also reviews the conditions.
func (s *Session) UnevaluatedDead(ctx context.Context, f deadletter.DeadFilter, quick bool) (view.LeftOut, error) {
	if err := s.ReviewWhere(ctx, f.Where, DeadSource(f, s.Dismissed), quick); err != nil {
		return view.LeftOut{}, err
	}
	return s.countUnevaluated(ctx, f.Where, func(node *Session) (int64, bool, error) {
		return deadletter.CountUnevaluated(ctx, node.db(), f, quick)
	})
}

// UnevaluatedOnPage is [Session.UnevaluatedDead] for a page of a list, given the cursor of the next. Only the first has a count.
func (s *Session) UnevaluatedOnPage(ctx context.Context, f deadletter.DeadFilter, p deadletter.Page, next string) (view.LeftOut, error) {
	if p.Cursor != "" {
		return view.LeftOut{}, nil
	}
	return s.UnevaluatedDead(ctx, f, next != "")
}

// UnevaluatedLive is [Session.UnevaluatedDead] for the selection of an action on live jobs or trees.
func (s *Session) UnevaluatedLive(ctx context.Context, f storetype.JobFilter, scope store.Scope) (view.LeftOut, error) {
	if err := s.reviewLive(ctx, f, scope); err != nil {
		return view.LeftOut{}, err
	}
	return s.countUnevaluated(ctx, f.Where, func(node *Session) (int64, bool, error) {
		counts, err := bulk.CountJobBulk(ctx, pgdb.Of(node.Store), bulk.JobBulkSpec{Kind: store.BulkHold, Scope: scope, Filter: f}) // any kind would do
		return counts.Unevaluated, false, err
	})
}

// countUnevaluated adds up the counts of all nodes, unless the conditions can be evaluated for every job.
func (s *Session) countUnevaluated(
	ctx context.Context, conditions where.Texts, count func(node *Session) (n int64, more bool, err error),
) (sum view.LeftOut, err error) {
	if !conditions.Selection().CanBeUnevaluated() {
		return sum, nil
	}
	parts, err := Each(ctx, s, func(node *Session) (part view.LeftOut, err error) {
		part.Unevaluated, part.UnevaluatedAtLeast, err = count(node)
		return part, err
	})
	for _, part := range parts {
		sum.Unevaluated += part.Unevaluated
		sum.UnevaluatedAtLeast = sum.UnevaluatedAtLeast || part.UnevaluatedAtLeast
	}
	return sum, err
}
