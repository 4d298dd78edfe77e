package membership

import (
	"context"
	"errors"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/migrations"
)

// Condition summarizes a node.
type Condition string

// The states of a node.
const (
	Active   Condition = "active"
	Draining Condition = "draining" // Citus gives it no more shards
	Removed  Condition = "removed"  // from Citus, without a drain
	Retired  Condition = "retired"  // but still in Citus
	NotSetUp Condition = "not_set_up"
	Outdated Condition = "outdated"
	Replaced Condition = "replaced" // the database at its address lacks its tables or has other ids
	Down     Condition = "down"
	Unusable Condition = "unusable" // it answers with an error
)

// Node is a server with what was found on it.
type Node struct {
	cluster.Server

	State    Condition
	Err      error     // why it is down, unusable or replaced
	Version  int64     // of its schema; 0: unknown
	Contents *Contents // nil: the node cannot be used

	HomeMoving bool // it has frozen schedules and credentials

	closed, hasRanges bool
}

// Survey is the state of a cluster at one time.
type Survey struct {
	Nodes []Node
	Close func() // closes the connections to the nodes

	db        *pgdb.DB
	protected bool
}

// Read examines all nodes at once. A node's failure is part of the result.
func Read(ctx context.Context, db *pgdb.DB) (*Survey, error) {
	protected, err := cluster.IsProtected(ctx, db)
	if err != nil {
		return nil, err
	}
	servers, closeAll, err := cluster.Servers(ctx, db)
	if err != nil {
		return nil, err
	}
	nodes := cluster.Each(servers, func(_ int, server cluster.Server) Node {
		n := Node{Server: server}
		if n.State, n.Err = n.examine(ctx); isDown(n.Err) {
			n.State = Down
		}
		return n
	})
	if ctx.Err() != nil {
		closeAll()
		return nil, ctx.Err()
	}
	return &Survey{Nodes: nodes, Close: closeAll, db: db, protected: protected}, nil
}

// isDown is false for a server that refuses a login, which must not be taken for lost.
func isDown(err error) bool {
	const notAuthorized, wrongPassword, forbidden, tooManyConnections = "28000", "28P01", "42501", "53300"
	return pgdb.IsConnectionError(err) && !pgdb.HasCode(err, notAuthorized, wrongPassword, forbidden, tooManyConnections)
}

func (n *Node) examine(ctx context.Context) (Condition, error) {
	switch {
	case n.Retired:
		return Retired, nil
	case n.Number == 0, n.Rejoined:
		return NotSetUp, nil
	}
	err := n.DB.CheckSchema(ctx)
	switch outdated, ok := errors.AsType[*migrations.OutdatedError](err); {
	case errors.As(err, new(*migrations.MissingError)), ok && outdated.Have == 0:
		return Replaced, errors.New("its tables are gone")
	case ok:
		n.Version = outdated.Have
		return Outdated, nil
	case err != nil:
		return Unusable, err
	}
	// Scans the version table; no locks. A role that may not read the sequence sees only where it starts.
	// The table is empty on a node that was built from a schema dump.
	const position = `SELECT (SELECT coalesce(max(version_id), $2::bigint) FROM {s}.goose_db_version WHERE is_applied), coalesce(last_value, start_value)
		FROM pg_sequences WHERE schemaname = $1::text AND sequencename = 'job_ids'`
	var id int64
	if err := n.DB.Pool().QueryRow(ctx, n.DB.SQL(position), n.DB.Schema(), migrations.Latest()).Scan(&n.Version, &id); err != nil {
		return Unusable, err
	}
	if other := cluster.NumberOf(id); other != n.Number {
		return Replaced, fmt.Errorf("it issues ids in range %d instead of its own, so they may overlap with another node's", other)
	}
	switch err := n.read(ctx); {
	case err != nil:
		return Unusable, err
	case n.Group == nil:
		return Removed, nil
	case !n.Accepts:
		return Draining, nil
	}
	return Active, nil
}

func (n *Node) read(ctx context.Context) (err error) {
	if n.closed, err = cluster.Drained.IsOn(ctx, n.DB); err != nil {
		return err
	}
	if n.HomeMoving, err = cluster.HomeMoving.IsOn(ctx, n.DB); err != nil {
		return err
	}
	if n.hasRanges, err = cluster.HasRanges(ctx, n.DB, n.Number); err != nil {
		return err
	}
	n.Contents, err = count(ctx, n.DB, n.DB.Pool())
	return err
}

// Node returns the node with a number.
func (s *Survey) Node(number int) (Node, error) {
	for _, n := range s.Nodes {
		if n.Number == number {
			return n, nil
		}
	}
	return Node{}, fmt.Errorf("node %d: %w; see `coppice cluster status`", number, cluster.ErrNoNode)
}

// Unreachable returns an error that names the nodes that are down, or nil.
func (s *Survey) Unreachable() (err error) {
	for _, n := range s.Nodes {
		switch {
		case n.State != Down:
		case err == nil:
			err = fmt.Errorf("cannot reach %v", n)
		default:
			err = fmt.Errorf("%w and %v", err, n)
		}
	}
	return err
}
