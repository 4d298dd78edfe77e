package integrity

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// session holds the settings that Coppice depends on and does not pin. Names are quoted as SQL, and a source is that of
// pg_settings.
type session struct {
	Database, Role, Login          string
	Standby, Subscribed            bool
	ReadOnly                       bool
	ReadOnlySource                 string
	Replica                        bool // session_replication_role
	ReplicaSource                  string
	Autovacuum                     bool
	ServerEncoding, ClientEncoding string
}

// subscribedSQL is true if an enabled subscription replicates into the jobs of schema $1. It reads only the catalog.
const subscribedSQL = `EXISTS (SELECT FROM pg_subscription u JOIN pg_subscription_rel r ON r.srsubid = u.oid
	JOIN pg_class c ON c.oid = r.srrelid JOIN pg_namespace n ON n.oid = c.relnamespace
	WHERE u.subenabled AND n.nspname = $1::text AND c.relname = 'jobs')`

// sessionSQL reads settings and the catalog.
const sessionSQL = `SELECT quote_ident(current_database()), quote_ident(current_user), quote_ident(session_user), pg_is_in_recovery(), ` + subscribedSQL + `,
	current_setting('default_transaction_read_only')::boolean, (SELECT source FROM pg_settings WHERE name = 'default_transaction_read_only'),
	current_setting('session_replication_role') = 'replica', (SELECT source FROM pg_settings WHERE name = 'session_replication_role'),
	current_setting('autovacuum')::boolean AND current_setting('track_counts')::boolean,
	current_setting('server_encoding'), current_setting('client_encoding')`

func (e *examination) readSession(ctx context.Context) error {
	rows, err := inspect[session](ctx, e.db, sessionSQL, e.db.Schema())
	if err != nil {
		return err
	}
	if e.session = rows[0]; e.session.Standby {
		e.skipWrites("the server is a standby")
	}
	if e.session.Subscribed { // the trial's ids could collide with rows that arrive
		e.skipWrites("a subscription replicates into the tables")
	}
	return nil
}

// checkSession must follow checkPrivileges, whose reason not to write is the more specific.
func (e *examination) checkSession(context.Context) error {
	s := e.session
	if s.ReadOnly && !s.Standby {
		// A connection string or a role for monitoring may well be read-only on purpose.
		ofRole := s.ReadOnlySource == "user" || s.ReadOnlySource == "database user"
		if s.ReadOnlySource != "client" && (!ofRole || e.mayWrite()) {
			e.resetSetting("default_transaction_read_only", "is on, so no job can be inserted or run (some providers set it when the disk is full)", s.ReadOnlySource)
		}
		e.skipWrites("the session is read-only")
	}
	if !s.Autovacuum && !s.Standby {
		e.warning("autovacuum", "autovacuum is off on this server, so dead rows accumulate and slow workers down", "turn on autovacuum and track_counts")
	}
	if s.ServerEncoding != "UTF8" || s.ClientEncoding != "UTF8" {
		e.warning("setting", fmt.Sprintf("the database's encoding is %s and the client encoding is %s, so text outside ASCII may be refused or misread",
			s.ServerEncoding, s.ClientEncoding), "see docs/database-settings.md before you change either")
	}
	return nil
}

// resetSetting reports a setting as a problem, with the statement that removes it from its source.
func (e *examination) resetSetting(name, state, source string) {
	s := e.session
	scope, found := map[string]string{
		"database": "DATABASE " + s.Database, "user": "ROLE " + s.Login, "database user": "ROLE " + s.Login + " IN DATABASE " + s.Database, "global": "ROLE ALL",
	}[source]
	switch {
	case found:
		e.problem("setting", name+" "+state, "reset it, and let programs reconnect", "ALTER "+scope+" RESET "+name)
	case source == "client" || source == "session":
		e.problem("setting", name+" "+state, "remove it from the connection string, PGOPTIONS or whatever sets up the session")
	default:
		e.problem("setting", name+" "+state, "remove it from the server's configuration, and reload that")
	}
}

// workerTables returns the tables that workers write to. They reach partitions through the history.
func (e *examination) workerTables() []tableState {
	return slices.DeleteFunc(slices.Clone(e.tables), func(t tableState) bool { return t.Partition || t.Name == versionTable })
}

// mayWrite reports whether the role may change any table.
func (e *examination) mayWrite() bool {
	return slices.ContainsFunc(e.workerTables(), func(t tableState) bool {
		return !slices.Contains(t.Lacks, "INSERT") || !slices.Contains(t.Lacks, "UPDATE") || !slices.Contains(t.Lacks, "DELETE")
	})
}

// checkPrivileges compares the role with a worker or, if it may write nothing, with a reader (docs/operations.md,
// Roles).
func (e *examination) checkPrivileges(ctx context.Context) error {
	writer, role := e.mayWrite(), e.session.Role
	var lacks, sql []string
	grant := func(privileges, kind, name string) {
		lacks = append(lacks, privileges+" on "+name)
		sql = append(sql, "GRANT "+privileges+" ON "+kind+" "+name+" TO "+role)
	}
	for _, t := range e.workerTables() {
		switch {
		case writer && len(t.Lacks) > 0:
			grant(strings.Join(t.Lacks, ", "), "TABLE", t.SQL)
		case slices.Contains(t.Lacks, "SELECT"):
			grant("SELECT", "TABLE", t.SQL)
		}
	}
	for _, q := range e.sequences {
		if writer && !q.MayUse && q.Table != versionTable {
			grant("USAGE", "SEQUENCE", q.SQL)
		}
	}
	if sql != nil {
		e.problem("privilege", "role "+role+" lacks "+nameList(lacks), "grant them as the owner of the tables", sql...)
	}
	if !writer {
		e.skipWrites("role " + role + " may only read")
	}
	return e.checkFunctions(ctx)
}

// forbiddenFunctionsSQL lists the functions in schema $1 that statements call and the role may not. Triggers need no
// privilege to fire. It reads only the catalog.
const forbiddenFunctionsSQL = `SELECT $2::text || '.' || quote_ident(p.proname) FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace
	WHERE n.nspname = $1::text AND p.proname = 'args_contain' AND NOT has_function_privilege(p.oid, 'EXECUTE')`

func (e *examination) checkFunctions(ctx context.Context) error {
	forbidden, err := inspect[struct{ SQL string }](ctx, e.db, forbiddenFunctionsSQL, e.db.Schema(), e.db.QuotedSchema())
	for _, f := range forbidden {
		e.warning("privilege", "role "+e.session.Role+" cannot filter dead letters by their args, because it lacks EXECUTE on "+f.SQL,
			"grant it as the owner of the tables", "GRANT EXECUTE ON FUNCTION "+f.SQL+" TO "+e.session.Role)
	}
	return err
}
