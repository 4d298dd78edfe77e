package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

const drainedCode = "CP001"

// IsDrained reports whether a [Guard] refused a write. After [Refresh], the write finds another node.
func IsDrained(err error) bool { return pgdb.HasCode(err, drainedCode) }

// localSQL keeps Citus from rejecting a transaction's DDL on a node.
const localSQL = `SET LOCAL citus.enable_ddl_propagation = off;`

// Guard names a trigger function with which a node refuses writes, also those of programs that have not seen a change.
type Guard string

// The guards, with what they refuse.
const (
	Drained    Guard = "drained"     // new jobs
	NotHome    Guard = "not_home"    // changes to schedules, and thus ticks
	HomeMoving Guard = "home_moving" // changes to credentials
)

// CloseSQL installs the guard. It locks its tables against writes.
func (g Guard) CloseSQL() string {
	events, tables, message := "INSERT OR UPDATE OR DELETE", []string{"schedules"}, ""
	switch g {
	case Drained:
		events, tables, message = "INSERT", []string{"jobs"}, "this node is retired, and its tenants have moved to other nodes"
	case NotHome:
		message = "schedules belong on the home node of the cluster, and this node is not, or no longer, the home node"
	case HomeMoving:
		tables, message = []string{"api_tokens", "api_sessions", "api_nonces"}, "tokens and sessions are moving to another node: try again"
	}
	script := localSQL + fmt.Sprintf(`CREATE FUNCTION {s}.%s() RETURNS trigger LANGUAGE plpgsql
		AS $$ BEGIN RAISE 'coppice: %s' USING ERRCODE = '%s'; END $$;`, g, message, drainedCode)
	for _, table := range tables {
		script += fmt.Sprintf(`CREATE TRIGGER %s BEFORE %s ON {s}.%s FOR EACH ROW EXECUTE FUNCTION {s}.%[1]s();`, g, events, table)
	}
	return script
}

// OpenSQL removes the guard, if the node has it. It locks its tables against all access.
func (g Guard) OpenSQL() string {
	return localSQL + `DROP FUNCTION IF EXISTS {s}.` + string(g) + ` CASCADE;`
}

// IsOn reports whether a node has the guard. It reads only the catalog.
func (g Guard) IsOn(ctx context.Context, node *pgdb.DB) (on bool, err error) {
	err = node.Pool().QueryRow(ctx, `SELECT to_regproc($1::text) IS NOT NULL`, node.SQL("{s}."+string(g))).Scan(&on)
	return on, err
}

// ClearHomeSQL deletes what a former home node has handed over or given up. It locks those tables against all access. The new
// home node still reads the runs that were in progress, so reapers delete period_runs later.
func ClearHomeSQL() string {
	return HomeMoving.OpenSQL() + `TRUNCATE {s}.schedules, {s}.schedule_runs, {s}.periods, {s}.api_tokens, {s}.api_sessions, {s}.api_nonces;
		UPDATE {s}.period_runs SET due_at = DEFAULT WHERE due_at IS NULL;`
}

// setGuards lets a node that enters service accept jobs, and schedules only if it is the home node, in one transaction.
func setGuards(ctx context.Context, n candidate, isHome bool) error {
	script := NotHome.OpenSQL() + Drained.OpenSQL()
	switch {
	case isHome:
		script += HomeMoving.OpenSQL()
	case n.Retired: // it may have been lost as the home node
		script += ClearHomeSQL() + NotHome.CloseSQL()
	default:
		if found, err := query[struct{ Name string }](ctx, n.DB, n.DB.SQL(`SELECT name FROM {s}.schedules LIMIT 1`)); err != nil {
			return err
		} else if len(found) > 0 {
			return errors.New("it has schedules, which only the home node may have: delete them first, with the node's own URL")
		}
		script += NotHome.CloseSQL()
	}
	_, err := n.DB.Pool().Exec(ctx, n.DB.SQL(script))
	return err
}
