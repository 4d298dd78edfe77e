package cluster

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/pgdb"
)

const drainedCode = "CP001"

// IsDrained reports whether a node refused a write because it has been drained. After [Refresh], the write finds another node.
func IsDrained(err error) bool { return pgdb.HasCode(err, drainedCode) }

// localSQL keeps Citus from rejecting a transaction's DDL on a node.
const localSQL = `SET LOCAL citus.enable_ddl_propagation = off;`

// CloseSQL makes a node refuse new jobs, and changes to what a home node has. It locks these tables against writes. Schedules come
// first, as in a tick.
const CloseSQL = localSQL + `
	CREATE FUNCTION {s}.drained() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		RAISE 'this node has been drained: try again with the coordinator''s URL' USING ERRCODE = '` + drainedCode + `';
	END $$;
	CREATE TRIGGER drained BEFORE INSERT OR UPDATE OR DELETE ON {s}.schedules FOR EACH ROW EXECUTE FUNCTION {s}.drained();
	CREATE TRIGGER drained BEFORE INSERT ON {s}.jobs FOR EACH ROW EXECUTE FUNCTION {s}.drained();
	CREATE TRIGGER drained BEFORE INSERT OR UPDATE OR DELETE ON {s}.api_tokens FOR EACH ROW EXECUTE FUNCTION {s}.drained();
	CREATE TRIGGER drained BEFORE INSERT OR UPDATE OR DELETE ON {s}.api_sessions FOR EACH ROW EXECUTE FUNCTION {s}.drained();
	CREATE TRIGGER drained BEFORE INSERT ON {s}.api_nonces FOR EACH ROW EXECUTE FUNCTION {s}.drained()`

// IsClosed reports whether [CloseSQL] has run on a node. It reads only the catalog.
func IsClosed(ctx context.Context, node *pgdb.DB) (closed bool, err error) {
	err = node.Pool().QueryRow(ctx, `SELECT to_regproc($1::text) IS NOT NULL`, node.SQL("{s}.drained")).Scan(&closed)
	return closed, err
}

// reopen undoes [CloseSQL] in one transaction, and deletes what the drain copied to the new home node.
func reopen(ctx context.Context, node *pgdb.DB) error {
	if closed, err := IsClosed(ctx, node); !closed {
		return err
	}
	_, err := node.Pool().Exec(ctx, node.SQL(localSQL+`DROP FUNCTION {s}.drained CASCADE; DELETE FROM {s}.schedules;
		DELETE FROM {s}.schedule_runs; DELETE FROM {s}.schedule_waits; DELETE FROM {s}.api_tokens; DELETE FROM {s}.api_sessions`))
	return err
}
