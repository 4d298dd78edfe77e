package ops

import (
	"cmp"
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
)

// Incomplete returns a [*cluster.DownError] if [Each] has left out a node. The front ends report it with the result.
func (s *Session) Incomplete() error {
	if s.down == nil {
		return nil
	}
	return s.down
}

// missing returns the nodes that [Each] has left out.
func (s *Session) missing() []cluster.Node { return cmp.Or(s.down, &cluster.DownError{}).Nodes }

// refusal is the error of a request that cannot do without the missing nodes.
func (s *Session) refusal() error {
	return &cluster.DownError{Nodes: s.down.Nodes, Cause: s.down.Cause}
}

// On returns the session for one node. For a single server, that is s itself.
func (s *Session) On(node cluster.Node) *Session {
	if node.Number == 0 {
		return s
	}
	on := *s
	on.Store, on.Node, on.down = pgdb.With(s.Store, node.DB), node, nil
	return &on
}

// Each calls f for all nodes at once, or for the single server, and returns at least one result, in the order of the nodes.
// A node that is down is left out for the rest of the session: see [Session.Incomplete]. Any other error fails the call.
func Each[T any](ctx context.Context, s *Session, f func(node *Session) (T, error)) ([]T, error) {
	nodes, err := cluster.Nodes(ctx, s.db())
	if err != nil {
		return nil, err
	}
	if nodes[0].Number == 0 {
		result, err := f(s)
		return []T{result}, err
	}
	nodes = slices.DeleteFunc(nodes, func(n cluster.Node) bool { return s.isDown(n) || s.only != nil && !slices.Contains(s.only, n.Number) })
	var answered []T
	for _, r := range cluster.EachReachable(ctx, nodes, func(node cluster.Node) (T, error) { return f(s.On(node)) }) {
		switch {
		case r.Err == nil:
			answered = append(answered, r.Value)
		case ctx.Err() == nil && cluster.IsDown(r.Err):
			s.down = cmp.Or(s.down, &cluster.DownError{Partial: true, Cause: r.Err})
			s.down.Nodes = append(s.down.Nodes, r.Node)
		default:
			err = cmp.Or(err, r.Node.Wrap(r.Err))
		}
	}
	if err == nil && answered == nil {
		err = s.refusal()
	}
	return answered, err
}

// RequireAll returns a [*cluster.DownError] unless every node can be reached. A change that must not differ between them
// begins with it.
func (s *Session) RequireAll(ctx context.Context) error {
	if _, err := s.reachable(ctx); err != nil || s.down == nil {
		return err
	}
	return s.refusal()
}

func (s *Session) isDown(node cluster.Node) bool {
	return slices.ContainsFunc(s.missing(), func(n cluster.Node) bool { return n.Number == node.Number })
}

// HiddenQueues returns the queues that are hidden on any node that can be reached.
func (s *Session) HiddenQueues(ctx context.Context) ([]string, error) {
	hidden, err := Each(ctx, s, func(node *Session) ([]string, error) { return browse.HiddenQueues(ctx, node.db()) })
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(hidden...)))), err
}
