package ops

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// UnevenError is the failure of a setting that some nodes of a cluster have stored.
type UnevenError struct {
	Nodes string // which of them have it, and what to do
	cause error
}

func (e *UnevenError) Error() string { return e.cause.Error() + "; " + e.Nodes }

func (e *UnevenError) Unwrap() error { return e.cause }

// Set stores a setting on one node after another, if all can be reached, and reports whether it changed any. write must be safe to
// repeat. Errors: [*cluster.DownError], [*UnevenError].
func (s *Session) Set(ctx context.Context, write func(*store.Store) (changed bool, err error)) (bool, error) {
	if err := s.RequireAll(ctx); err != nil {
		return false, fmt.Errorf("%w; no changes made, because a setting needs every node", err)
	}
	return s.setReachable(ctx, write)
}

func (s *Session) setReachable(ctx context.Context, write func(*store.Store) (bool, error)) (changed bool, err error) {
	nodes, err := s.reachable(ctx)
	if err != nil {
		return false, err
	}
	if nodes[0] == s {
		return write(s.Store)
	}
	var done, failed []string
	for _, node := range nodes {
		if differed, failure := write(node.Store); failure != nil {
			failed, err = append(failed, node.Node.String()), cmp.Or(err, node.Node.Wrap(failure))
		} else {
			done, changed = append(done, node.Node.String()), changed || differed
		}
	}
	if err != nil && done != nil {
		err = &UnevenError{cause: err, Nodes: fmt.Sprintf("the change was made on %s, and failed on %s: it is safe to repeat",
			strings.Join(done, " and "), strings.Join(failed, " and "))}
	}
	return changed, err
}

// SetPaused pauses or resumes a queue. Either may be urgent, so it goes on without a node that is down: see [Session.Incomplete].
func (s *Session) SetPaused(ctx context.Context, queue string, paused bool, by store.By) (changed bool, err error) {
	if paused {
		return s.setReachable(ctx, func(st *store.Store) (bool, error) { return st.PauseQueue(ctx, queue, by) })
	}
	return s.setReachable(ctx, func(st *store.Store) (bool, error) { return st.ResumeQueue(ctx, queue, by) })
}

// setting reads a setting as the first node has it.
func setting[T any](ctx context.Context, s *Session, read func(*store.Store) (T, error)) (value T, err error) {
	values, err := Each(ctx, s, func(node *Session) (T, error) { return read(node.Store) })
	if err != nil {
		return value, err
	}
	return values[0], nil
}

// Retention is [store.Store.Retention] of the first node.
func (s *Session) Retention(ctx context.Context, queue string) (storetype.Retention, error) {
	return setting(ctx, s, func(st *store.Store) (storetype.Retention, error) { return st.Retention(ctx, queue) })
}

// Impacts is [store.Store.Impacts] of the first node.
func (s *Session) Impacts(ctx context.Context) (map[string]tree.Impact, error) {
	return setting(ctx, s, func(st *store.Store) (map[string]tree.Impact, error) { return st.Impacts(ctx) })
}

// SetImpact maps an origin. It fails like [Session.Set].
func (s *Session) SetImpact(ctx context.Context, origin string, to tree.Impact, by store.By) error {
	_, err := s.Set(ctx, func(st *store.Store) (bool, error) {
		return true, st.SetImpacts(ctx, map[string]tree.Impact{origin: to}, by)
	})
	return err
}
