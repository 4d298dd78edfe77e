package app

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store"
)

var errOneNode = errors.New(`in a cluster, this command works on one node: add --node with a number from "coppice cluster status"`)

// selectNode makes the database that of one node, which commands then treat as a single server.
func (d *Database) selectNode(ctx context.Context, number int) error {
	db, err := pgdb.New(d.Pool, d.Schema)
	if err != nil {
		return err
	}
	d.coordinators = append(d.coordinators, db)
	switch d.Node, err = cluster.ByNumber(ctx, db, number); {
	case err != nil:
		return &DatabaseError{Err: err}
	case d.Node.Number == 0:
		return &DatabaseError{Err: fmt.Errorf("--node needs a cluster, and %s is not the coordinator of one", d.Describe())}
	}
	d.Pool = d.Node.DB.Pool()
	return nil
}

// OpenAll connects and returns the store. On a cluster, that is the coordinator's.
func (a *App) OpenAll(ctx context.Context) (*store.Store, error) {
	db, err := a.Connect(ctx, false)
	if err != nil {
		return nil, err
	}
	return db.StoreOfAll(ctx)
}

// SessionOfAll returns a session on the store of [App.OpenAll], with the command's --actor, --why and --dry-run.
// If it leaves out a node that is down, the command fails after
// its output.
func (a *App) SessionOfAll(cmd *cobra.Command) (*ops.Session, error) {
	st, err := a.OpenAll(cmd.Context())
	a.spanning = a.newSession(cmd, st)
	return a.spanning, err
}

// WithAll returns the RunE of a command that starts with [App.SessionOfAll].
func (a *App) WithAll(run func(cmd *cobra.Command, s *ops.Session, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		s, err := a.SessionOfAll(cmd)
		if err != nil {
			return err
		}
		return run(cmd, s, args)
	}
}

// OpenNode connects and returns the store of the node that find selects, such as cluster.Home.
func (a *App) OpenNode(ctx context.Context, find func(context.Context, *pgdb.DB) (cluster.Node, error)) (*store.Store, error) {
	st, err := a.OpenAll(ctx)
	if err != nil {
		return nil, err
	}
	node, err := find(ctx, pgdb.Of(st))
	if err != nil || node.Number == 0 {
		return st, err
	}
	a.DB.Node, a.DB.Pool = node, node.DB.Pool()
	return pgdb.With(st, node.DB), node.DB.CheckSchema(ctx)
}

// nameNodes adds to a command's result the nodes that it could not use.
func (a *App) nameNodes(err error) error {
	switch {
	case a.spanning != nil && a.spanning.Incomplete() != nil && !HasType[*cluster.DownError](err):
		if err != nil {
			a.Report(err)
		}
		return &DatabaseError{Err: a.spanning.Incomplete()}
	case a.DB != nil && isUnusable(err):
		return a.DB.Node.Wrap(err)
	}
	return err
}
