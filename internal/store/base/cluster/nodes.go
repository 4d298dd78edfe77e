package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// A node's ids are its number followed by idBits bits. They stay below 2^53, which JavaScript's numbers hold exactly.
const (
	idBits    = 44
	MaxNumber = 1<<(53-idBits) - 1
)

// ErrNoNode is wrapped by the error for a number or an id that belongs to none of the nodes.
var ErrNoNode = errors.New("the cluster has no such node")

// Node is a server with Coppice's tables.
type Node struct {
	Number  int      // 0: a single server
	Address string   // host and port
	Home    bool     // it has the schedules and the API's credentials
	Removed bool     // from Citus. It is served at its last address until it has been drained
	Shards  int      // of tenants; without any, it gets no new trees
	DB      *pgdb.DB // encrypts and redacts as the DB from which it was found
}

// String names the node in a message.
func (n Node) String() string { return fmt.Sprintf("node %d (%s)", n.Number, n.Address) }

// Wrap adds the node's name to an error, unless it is a single server.
func (n Node) Wrap(err error) error {
	if err == nil || n.Number == 0 {
		return err
	}
	return fmt.Errorf("%v: %w", n, err)
}

// NumberOf returns the number of the node that issued the id of a job, worker, bulk operation or audit row.
func NumberOf[ID ~int64](id ID) int { return int(id >> idBits) }

// FirstID returns the lower bound of the ids of the node with a number.
func FirstID(number int) int64 { return int64(number) << idBits }

// Is reports whether db is the coordinator of a cluster. Only the first successful call asks the database.
func Is(ctx context.Context, db *pgdb.DB) (bool, error) {
	m, err := directoryOf(db).load(ctx, db)
	return err == nil && !m.single, err
}

// Nodes returns the nodes in the order of their numbers, as last seen if the coordinator is down.
func Nodes(ctx context.Context, db *pgdb.DB) ([]Node, error) {
	m, err := directoryOf(db).load(ctx, db)
	if err != nil {
		return nil, err
	}
	return m.nodesFor(db), nil
}

// ByNumber returns a node. A single server stands for every number. Errors: [ErrNoNode].
func ByNumber(ctx context.Context, db *pgdb.DB, number int) (Node, error) {
	for fresh := false; ; fresh = true {
		nodes, err := Nodes(ctx, db)
		if err != nil {
			return Node{}, err
		}
		if i := slices.IndexFunc(nodes, func(n Node) bool { return n.Number == number || n.Number == 0 }); i >= 0 {
			return nodes[i], nil
		}
		if fresh || number < 1 || number > MaxNumber {
			return Node{}, fmt.Errorf("node %d: %w", number, ErrNoNode)
		}
		if err := Refresh(ctx, db); err != nil {
			return Node{}, err
		}
	}
}

// ByID returns the node that issued an id. For an id that none has issued, it returns the home node, which will not find it.
func ByID[ID ~int64](ctx context.Context, db *pgdb.DB, id ID) (Node, error) {
	node, err := ByNumber(ctx, db, NumberOf(id))
	if errors.Is(err, ErrNoNode) {
		return Home(ctx, db)
	}
	return node, err
}

// Home returns the node that has the schedules and the API's credentials.
func Home(ctx context.Context, db *pgdb.DB) (Node, error) {
	nodes, err := Nodes(ctx, db)
	if err != nil {
		return Node{}, err
	}
	if i := slices.IndexFunc(nodes, func(n Node) bool { return n.Home }); i >= 0 {
		return nodes[i], nil
	}
	return Node{}, errors.New("the cluster has no home node: run `coppice cluster init`")
}

// Follow calls serve on a goroutine for each node that want accepts, also for those that are added later. A call's context
// ends with ctx, or when the node has left or is no longer wanted. A change of address needs no new call. Follow returns when
// ctx has ended or the pool is closed, after the last call. It fails only if it cannot find the nodes at first.
func Follow(ctx context.Context, db *pgdb.DB, want func(Node) bool, serve func(context.Context, Node)) error {
	d := directoryOf(db)
	m, err := d.load(ctx, db)
	if err != nil {
		return err
	}
	var calls sync.WaitGroup
	defer calls.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for served := map[int]context.CancelFunc{}; m != nil; m = d.current.Load() {
		nodes := slices.DeleteFunc(m.nodesFor(db), func(n Node) bool { return !want(n) })
		for number, stop := range served {
			if !slices.ContainsFunc(nodes, func(n Node) bool { return n.Number == number }) {
				stop()
				delete(served, number)
			}
		}
		for _, n := range nodes {
			if served[n.Number] == nil {
				wanted, stop := context.WithCancel(ctx)
				served[n.Number] = stop
				calls.Go(func() {
					defer stop()
					serve(wanted, n)
				})
			}
		}
		select {
		case <-m.outdated:
		case <-ctx.Done():
			return nil
		}
	}
	return nil
}
