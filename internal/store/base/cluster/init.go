package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/citus"
	"github.com/coppicehq/coppice/migrations"
)

// Prepared is what [Init] did to a node.
type Prepared struct {
	Number     int
	Address    string
	Added      bool // it was not in service
	Migrations int  // applied
}

// candidate is a node that Init prepares.
type candidate struct {
	Server

	number   int // of its id range; 0: none yet
	priorUse priorUse
}

// Init creates the catalog, and migrates and numbers every node. Tenants are placed with the rows of the distributed table
// colocateWith, or if that is empty, as before. It first checks all nodes for workers that an upgrade must not meet.
// Any step may be interrupted and repeated. After an error, it returns the
// nodes that are done. progress, which may be nil, is told of slow or blocked migrations.
func Init(ctx context.Context, db *pgdb.DB, colocateWith string, progress func(line string)) (done []Prepared, err error) {
	if err := checkCoordinator(ctx, db); err != nil {
		return nil, err
	}
	if err := CheckPlacement(ctx, db, colocateWith); err != nil {
		return nil, err
	}
	release, err := LockCatalog(ctx, db)
	if err != nil {
		return nil, err
	}
	defer release()
	if err := createCatalog(ctx, db, colocateWith); err != nil {
		return nil, err
	}
	servers, closeAll, err := Servers(ctx, db)
	if err != nil {
		return nil, err
	}
	defer closeAll()
	var nodes []candidate
	for _, s := range servers {
		// A retired node returns if Citus gives it tenants, unless it is still lost.
		if !s.Retired || (s.Accepts || s.Shards > 0) && !pgdb.IsConnectionError(s.DB.Pool().Ping(ctx)) {
			nodes = append(nodes, candidate{Server: s})
		}
	}
	if err := assignNumbers(ctx, db, nodes); err != nil {
		return nil, err
	}
	if err := checkStopped(ctx, nodes); err != nil {
		return nil, err
	}
	if err := installFunctions(ctx, db); err != nil {
		return nil, err
	}
	if err := protect(ctx, db); err != nil {
		return nil, err
	}
	home, err := chooseHome(nodes)
	if err != nil {
		return nil, err
	}
	for _, n := range nodes {
		p, err := prepare(ctx, db, n, home, progress)
		if err != nil {
			return done, fmt.Errorf("node %d (%v): %w", n.number, n.Address, err)
		}
		done = append(done, p)
	}
	return done, directoryOf(db).read(ctx, db)
}

// checkStopped names the live workers of every node whose upgrade needs a stop. With some nodes migrated, no release could start.
func checkStopped(ctx context.Context, nodes []candidate) error {
	var refusals []error
	for _, n := range nodes {
		migrator, err := migrations.ForPool(n.DB.Pool(), n.DB.Schema())
		if err == nil {
			err = migrator.CheckStopped(ctx)
		}
		if err != nil {
			refusals = append(refusals, fmt.Errorf("node %d (%v): %w", n.number, n.Address, err))
		}
	}
	return errors.Join(refusals...)
}

// checkCoordinator returns an error unless db is a Citus coordinator with nodes and without the schema. It reads only catalogs.
func checkCoordinator(ctx context.Context, db *pgdb.DB) error {
	if err := migrations.ValidSchema(citus.Catalog(db.Schema())); err != nil {
		return fmt.Errorf("a cluster needs a second schema: %w", err)
	}
	rows, err := query[struct{ IsNode, HasNodes, HasSchema bool }](ctx, db, `SELECT groupid <> 0,
		EXISTS (SELECT FROM pg_catalog.pg_dist_node WHERE groupid <> 0), EXISTS (SELECT FROM pg_namespace WHERE nspname = $1::text)
		FROM pg_catalog.pg_dist_local_group`, db.Schema())
	const undefinedTable = "42P01"
	switch {
	case pgdb.HasCode(err, undefinedTable):
		return errors.New("this database has no Citus extension; for a single server, run `coppice migrate up`")
	case err != nil:
		return err
	case rows[0].IsNode:
		return errors.New("this database is a node of a Citus cluster: use the coordinator's URL")
	case !rows[0].HasNodes:
		return errors.New("this Citus coordinator has no nodes: add them with citus_add_node")
	case rows[0].HasSchema:
		return fmt.Errorf("the coordinator has schema %q, and dropping it would drop the nodes' jobs: "+
			"choose another schema for the cluster, or if the nodes have this one too, run `coppice doctor`", db.Schema())
	}
	return nil
}

// LockCatalog waits for other changes to the cluster, and blocks them until release is called or its connection is lost.
func LockCatalog(ctx context.Context, db *pgdb.DB) (release func(), err error) {
	conn, err := db.Connect(ctx)
	if err != nil {
		return nil, err
	}
	release = func() { _ = conn.Close(context.WithoutCancel(ctx)) }
	if _, err = conn.Exec(ctx, `BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL idle_in_transaction_session_timeout = 0`); err == nil {
		_, err = conn.Exec(ctx, `SELECT pg_advisory_xact_lock(hashtextextended($1::text, 0))`, pgx.QueryExecModeExec, SQL(db, "{c}"))
	}
	if err != nil {
		release()
		return nil, fmt.Errorf("wait for another change to the cluster: %w", err)
	}
	return release, nil
}

// prepare migrates a node and gives it its ids, and a new one the settings. Only then does it enter the catalog, where clients find it.
func prepare(ctx context.Context, db *pgdb.DB, n candidate, home *pgdb.DB, progress func(string)) (Prepared, error) {
	p := Prepared{Number: n.number, Address: n.Address.String(), Added: !n.InService()}
	migrator, err := migrations.ForPool(n.DB.Pool(), db.Schema())
	if err != nil {
		return p, err
	}
	if progress != nil {
		migrator = migrator.WithProgress(func(line string) { progress(fmt.Sprintf("node %d (%v): %s", n.number, n.Address, line)) })
	}
	applied, err := migrator.Up(ctx)
	if err != nil {
		return p, err
	}
	p.Migrations = len(applied)
	if err := setRanges(ctx, n.DB, n.number); err != nil || n.Group == nil {
		return p, err
	}
	if p.Added && n.DB != home && n.priorUse != formerNode { // a restored node keeps the state of its queues and limits
		if err := copySettings(ctx, home, n.DB); err != nil {
			return p, fmt.Errorf("copy the settings of the home node: %w", err)
		}
	}
	if p.Added {
		if err := createShards(ctx, db, n); err != nil {
			return p, fmt.Errorf("create the shards of tenants: %w", err)
		}
	}
	if p.Added || n.DB == home && !n.Home {
		if err := setGuards(ctx, n, n.DB == home); err != nil {
			return p, err
		}
	}
	return p, register(ctx, db, n)
}
