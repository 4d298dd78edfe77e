package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// IDsByNode calls f for each node that has some of ids, with those. For a single server, it calls f once with s.
func (s *Session) IDsByNode(ctx context.Context, ids []tree.ID, f func(node *Session, ids []tree.ID) error) error {
	if is, err := cluster.Is(ctx, s.db()); err != nil {
		return err
	} else if !is {
		return f(s, ids)
	}
	var nodes []cluster.Node
	issuers, own := map[int]cluster.Node{}, map[int][]tree.ID{}
	for _, id := range ids {
		node, known := issuers[cluster.NumberOf(id)]
		if !known {
			var err error
			if node, err = cluster.ByID(ctx, s.db(), id); err != nil {
				return err
			}
			issuers[cluster.NumberOf(id)] = node
		}
		if own[node.Number] == nil {
			nodes = append(nodes, node)
		}
		own[node.Number] = append(own[node.Number], id)
	}
	for _, node := range nodes {
		if err := f(s.On(node), own[node.Number]); err != nil {
			return node.Wrap(err)
		}
	}
	return nil
}

// keepTo limits the rest of the session to the nodes of ids, if there are any, and returns each node's own.
func (s *Session) keepTo(ctx context.Context, ids []tree.ID) (map[int][]tree.ID, error) {
	own := map[int][]tree.ID{}
	err := s.IDsByNode(ctx, ids, func(node *Session, ids []tree.ID) error {
		own[node.Node.Number], s.only = ids, append(s.only, node.Node.Number)
		return nil
	})
	if len(ids) > 0 && !slices.ContainsFunc(s.missing(), func(n cluster.Node) bool { return own[n.Number] != nil }) {
		s.down = nil // resolving the selection may have asked nodes that have none of it
	}
	return own, err
}

// deadWithin returns jobs whose nodes have all matches of f, or nil if any node may.
func deadWithin(f deadletter.DeadFilter) []tree.ID {
	return slices.Concat(f.IDs, f.RootIDs, pgdb.SliceOf(f.RootID))
}

// planNodes plans a change on all nodes, or with ids on those that have them, and combines the plans into one. add must not change
// what its arguments point to, except for sum itself. Errors: [*cluster.DownError].
func planNodes[R any](
	ctx context.Context, s *Session, ids []tree.ID, add func(sum *R, more R), plan func(node *Session, ids []tree.ID) (*Plan[R], error),
) (*Plan[R], error) {
	if is, err := cluster.Is(ctx, s.db()); err != nil {
		return nil, err
	} else if !is {
		return plan(s, ids)
	}
	own, err := s.keepTo(ctx, ids)
	if err != nil {
		return nil, err
	}
	p := newPlan(s, *new(R), 0)
	p.recount = func(ctx context.Context) (_ int64, err error) {
		p.nodes, err = Each(ctx, s, func(node *Session) (*Plan[R], error) {
			node.SkipPreview, node.MaxMatched = s.SkipPreview && s.MaxMatched == nil, nil // the bound is for the total
			return plan(node, own[node.Node.Number])
		})
		return p.total(), cmp.Or(err, s.refuseIncomplete())
	}
	if p.count, err = p.recount(ctx); err != nil {
		return nil, err
	}
	p.Result = sumResults(p.nodes, add)
	p.InBulk = p.nodes[0].InBulk
	p.noteApplied = p.nodes[0].noteApplied
	p.Empty = !slices.ContainsFunc(p.nodes, func(part *Plan[R]) bool { return !part.Empty })
	p.change = func(ctx context.Context) error { return p.changeNodes(ctx, add) }
	p.bulkParts = func() (parts []bulk.Part) {
		for _, part := range p.nodes {
			if part.count > 0 || len(ids) > 0 {
				part.session.AsOf, part.session.MaxMatched = s.AsOf, s.MaxMatched
				parts = append(parts, part.bulkParts()...)
			}
		}
		return parts
	}
	return p, nil
}

// refuseIncomplete fails a change whose plan lacks a node that it needs.
func (s *Session) refuseIncomplete() error {
	if s.down == nil || s.DryRun || s.skipsDownNodes && s.only == nil {
		return nil
	}
	if s.only != nil {
		return fmt.Errorf("%w; no changes made", s.refusal())
	}
	return fmt.Errorf("%w; no changes made: repeat this when it is back, or use --node for each of the others", s.refusal())
}

func (p *Plan[R]) total() (n int64) {
	for _, part := range p.nodes {
		n += part.count
	}
	return n
}

func sumResults[R any](parts []*Plan[R], add func(*R, R)) R {
	sum := parts[0].Result
	for _, part := range parts[1:] {
		add(&sum, part.Result)
	}
	return sum
}

// changeNodes changes one node after another, until one fails. Under a bound, each is held to its own count.
func (p *Plan[R]) changeNodes(ctx context.Context, add func(*R, R)) error {
	if err := deadletter.CheckMatched(p.total(), p.session.MaxMatched); err != nil {
		return err
	}
	done := 0
	for i, part := range p.nodes {
		before := done
		part.Progress = func(n int) {
			done = before + n
			p.Progress(done)
		}
		if part.session.AsOf = p.session.AsOf; p.session.MaxMatched != nil {
			part.session.MaxMatched = &part.count
		}
		err := part.session.Node.Wrap(part.change(ctx))
		p.Result = sumResults(p.nodes[:i+1], add)
		if err != nil && i > 0 {
			changed := pgdb.Column(p.nodes[:i], func(part *Plan[R]) string { return part.session.Node.String() })
			err = fmt.Errorf("finished on %s, but not on %w", strings.Join(changed, " and "), err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// planDead is planNodes for a selection of dead letters.
func planDead[R any](
	ctx context.Context, s *Session, sel DeadSelection, add func(*R, R), plan func(*Session, DeadSelection) (*Plan[R], error),
) (*Plan[R], error) {
	if !sel.ByID {
		p, err := planNodes(ctx, s, deadWithin(sel.Filter), add, func(node *Session, _ []tree.ID) (*Plan[R], error) { return plan(node, sel) })
		if err == nil {
			p.leftOut = sel.LeftOut
			p.reportLeftOut()
			err = p.noteShown(ctx, s.deadMatches(sel))
		}
		return p, err
	}
	return planNodes(ctx, s, sel.Filter.IDs, add, func(node *Session, ids []tree.ID) (*Plan[R], error) {
		own := sel
		own.Filter.IDs = ids
		return plan(node, own)
	})
}
