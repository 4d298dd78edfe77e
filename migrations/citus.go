package migrations

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/pressly/goose/v3"

	"github.com/coppicehq/coppice/internal/util/citus"
	"github.com/coppicehq/coppice/internal/util/shell"
)

// CoordinatorError reports that the database is a Citus coordinator whose nodes have Coppice's tables. It must not have the
// schema too: Citus would repeat its changes on the nodes, and dropping it would drop their jobs.
type CoordinatorError struct {
	// Schema is the schema that was checked.
	Schema string
	// Initialized is true if coppice cluster init has set up the cluster.
	Initialized bool
}

// Error includes the command to run.
func (e *CoordinatorError) Error() string {
	return fmt.Sprintf("this is a Citus coordinator, and schema %q is on its nodes: never create or drop it here; "+
		"to migrate the nodes, run `%s`", e.Schema, initCommand(e.Schema))
}

func initCommand(schema string) string {
	if schema == DefaultSchema {
		return "coppice cluster init"
	}
	return "coppice cluster init --schema " + shell.Quote(schema)
}

// emptyClusterError is a *MissingError that does not recommend migrating a coordinator.
type emptyClusterError struct{ missing *MissingError }

func (e emptyClusterError) Error() string {
	return fmt.Sprintf("neither this Citus coordinator nor its nodes have Coppice's tables in schema %q: run `%s`",
		e.missing.Schema, initCommand(e.missing.Schema))
}

func (e emptyClusterError) Unwrap() error { return e.missing }

// CheckCoordinator returns a *[CoordinatorError] if db is a Citus coordinator whose nodes have the schema, even if it has the
// schema too. Call it before you apply the SQL of [Print] with another tool. Any other error comes from the server or a node.
func CheckCoordinator(ctx context.Context, db Querier, schema string) error {
	if group, err := citusGroup(ctx, db); err != nil || group != coordinatorGroup {
		return err
	}
	return checkNodes(ctx, db, schema)
}

// Values of citusGroup. The group of any other node is positive.
const (
	withoutCitus     = -1
	coordinatorGroup = 0
)

// citusGroup returns the server's group in Citus's catalog. It takes no locks.
func citusGroup(ctx context.Context, db Querier) (group int, err error) {
	const installed = `SELECT coalesce(has_table_privilege(to_regclass('pg_catalog.pg_dist_local_group'), 'SELECT'), false)`
	var found bool
	if err := db.QueryRow(ctx, installed, pgx.QueryExecModeExec).Scan(&found); err != nil || !found {
		return withoutCitus, err
	}
	err = db.QueryRow(ctx, `SELECT groupid FROM pg_catalog.pg_dist_local_group`, pgx.QueryExecModeExec).Scan(&group)
	return group, err
}

// tableSQL selects the table whose schema and name follow as literals. Unlike to_regclass, it needs no privilege.
const tableSQL = `SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE (n.nspname, c.relname) = `

// checkNodes returns a *CoordinatorError if the nodes of the coordinator db have the schema, and another error if one of them
// cannot be asked. It reads only catalogs.
func checkNodes(ctx context.Context, db Querier, schema string) error {
	var found bool
	row := db.QueryRow(ctx, `SELECT EXISTS (`+tableSQL+`($1::text, 'nodes'))`, pgx.QueryExecModeExec, citus.Catalog(schema))
	if err := row.Scan(&found); err != nil {
		return err
	}
	if found {
		return &CoordinatorError{Schema: schema, Initialized: true}
	}
	// A table in pg_dist_partition is Citus's empty copy of the coordinator's own.
	const ask = `SELECT coalesce(bool_or(success AND result = 't'), false),
			coalesce(min(nodename || ':' || nodeport || ': ' || result) FILTER (WHERE NOT success), '')
		FROM run_command_on_workers(format($$SELECT EXISTS (` + tableSQL + `(%L, 'dead_jobs')
			AND c.oid NOT IN (SELECT logicalrelid FROM pg_dist_partition))$$, $1::text))`
	var failure string
	switch err := db.QueryRow(ctx, ask, pgx.QueryExecModeExec, schema).Scan(&found, &failure); {
	case err != nil:
		return fmt.Errorf("look for schema %q on the nodes of this Citus coordinator: %w", schema, err)
	case found:
		return &CoordinatorError{Schema: schema}
	case failure != "":
		return fmt.Errorf("look for schema %q on the nodes of this Citus coordinator: %s", schema, failure)
	}
	return nil
}

// explainMissing returns the error for a database without Coppice's tables. It recommends a migration only where that is safe.
func explainMissing(ctx context.Context, db Querier, schema string) error {
	missing := &MissingError{Schema: schema, Want: Latest()}
	if group, err := citusGroup(ctx, db); err != nil || group != coordinatorGroup {
		return missing
	}
	if err := checkNodes(ctx, db, schema); err != nil {
		return err
	}
	var hasNodes bool
	row := db.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_dist_node WHERE groupid <> 0)`, pgx.QueryExecModeExec)
	if row.Scan(&hasNodes) == nil && hasNodes {
		return emptyClusterError{missing}
	}
	return missing
}

// forCitus returns the migrator with which the schema may be changed: on a node, one whose changes stay there.
func (m *Migrator) forCitus(ctx context.Context) (*Migrator, error) {
	local := *m
	err := m.withProvider(func(db *sql.DB, _ *goose.Provider) error {
		return m.withConn(ctx, db, func(conn Querier) error {
			switch group, err := citusGroup(ctx, conn); {
			case err != nil, group == withoutCitus:
				return err
			case group == coordinatorGroup:
				return checkNodes(ctx, conn, m.schema)
			}
			local.config = m.config.Copy()
			local.config.RuntimeParams["citus.enable_ddl_propagation"] = "off"
			return nil
		})
	})
	return &local, err
}
