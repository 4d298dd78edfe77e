// Package reach keeps a node of a cluster that is down from delaying frequent requests. Unlike ops.Each, it sends no ping
// while a node answers promptly, and it remembers an outage between requests.
package reach

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/cluster"
	"github.com/coppicehq/coppice/internal/store/pgdb"
)

const (
	pingInterval = 250 * time.Millisecond // while a call is slow, or the node is down
	pingTimeout  = 2 * time.Second
	forgetAfter  = time.Minute // without a call, which ends the pings of a node that has left
)

// DownError means that a node cannot be reached. The call may still have had an effect.
type DownError struct {
	node  cluster.Node
	cause error
}

func (e *DownError) Error() string { return "cannot reach " + e.node.String() }

func (e *DownError) Unwrap() error { return e.cause }

// health is what is known of one node.
type health struct {
	down     atomic.Pointer[DownError]
	askedAt  atomic.Pointer[time.Time]
	watching atomic.Bool
}

// watch pings the node in the background until it answers.
func (h *health) watch(ctx context.Context, node cluster.Node) {
	h.askedAt.Store(new(time.Now()))
	if h.watching.Swap(true) {
		return
	}
	go func() {
		defer h.watching.Store(false)
		defer h.down.Store(nil)
		for time.Since(*h.askedAt.Load()) < forgetAfter {
			limited, cancel := context.WithTimeout(pgdb.Urgent(context.WithoutCancel(ctx)), pingTimeout)
			err := node.DB.WithConn(limited, pgdb.TxOptions{}, func(conn *pgx.Conn) error { return conn.Ping(limited) })
			cancel()
			if err == nil || pgdb.IsPoolClosed(err) {
				return
			}
			h.down.Store(&DownError{node, err})
			node.DB.ResetAfterTimeout(err)
			time.Sleep(pingInterval) // nothing announces a node's return
		}
	}()
}

// Result is what a call returned for one node.
type Result[T any] struct {
	Node  cluster.Node
	Value T
	Err   error
}

// Call returns the result of f, or a [*DownError]. In a cluster, it stops waiting when ctx ends or the node stops answering
// pings, so f must not write to its caller's variables.
func Call[T any](ctx context.Context, node cluster.Node, f func() (T, error)) (none T, _ error) {
	if node.Number == 0 {
		return f()
	}
	h := pgdb.StateOf[health](node.DB)
	if down := h.down.Load(); down != nil {
		h.watch(ctx, node)
		return none, down
	}
	done := make(chan Result[T], 1)
	go func() {
		var r Result[T]
		defer func() {
			if v := recover(); v != nil { // outside a handler, it would end the process
				r.Err = fmt.Errorf("panic: %v\n%s", v, debug.Stack())
			}
			done <- r
		}()
		r.Value, r.Err = f()
	}()
	for {
		select {
		case r := <-done:
			if ctx.Err() == nil && (pgdb.IsConnectionError(r.Err) || errors.Is(r.Err, pgdb.ErrNoResponse)) {
				h.watch(ctx, node)
				return none, &DownError{node, r.Err}
			}
			return r.Value, r.Err
		case <-ctx.Done():
			return none, ctx.Err()
		case <-time.After(pingInterval):
			if down := h.down.Load(); down != nil {
				return none, down
			}
			h.watch(ctx, node)
		}
	}
}

// Each is [Call] for several nodes at once. f gets a node's index.
func Each[T any](ctx context.Context, nodes []cluster.Node, f func(i int) (T, error)) []Result[T] {
	results := make([]Result[T], len(nodes))
	var calls sync.WaitGroup
	for i, node := range nodes {
		call := func() {
			value, err := Call(ctx, node, func() (T, error) { return f(i) })
			results[i] = Result[T]{node, value, err}
		}
		if i == len(nodes)-1 {
			call()
		} else {
			calls.Go(call)
		}
	}
	calls.Wait()
	return results
}

// All is [Each] for all nodes of db.
func All[T any](ctx context.Context, db *pgdb.DB, f func(context.Context, *pgdb.DB) (T, error)) ([]Result[T], error) {
	nodes, err := cluster.Nodes(ctx, db)
	return Each(ctx, nodes, func(i int) (T, error) { return f(ctx, nodes[i].DB) }), err
}

// Home is [Call] for the home node of db.
func Home[T any](ctx context.Context, db *pgdb.DB, f func(home *pgdb.DB) (T, error)) (none T, _ error) {
	home, err := cluster.Home(ctx, db)
	if err != nil {
		return none, err
	}
	return Call(ctx, home, func() (T, error) { return f(home.DB) })
}
