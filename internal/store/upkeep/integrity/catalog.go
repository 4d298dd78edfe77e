package integrity

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// The queries in this file read only the catalog, and lock none of Coppice's tables.

// tableState is one of Coppice's tables, or a partition of the history.
type tableState struct {
	OID               uint32
	Name              string
	SQL               string // its qualified name
	Partition         bool
	Unlogged          bool
	NoVacuum          bool     // autovacuum is disabled for it
	RowSecurity       bool     // row-level security is enabled
	RowSecurityActive bool     // and applies to this role
	HasKey            bool     // it has a primary key
	NoIdentity        bool     // it stores rows and has no replica identity
	Undroppable       bool     // a partition that the history's owner cannot drop
	ParentOwner       string   // of a partition: the history's owner, as SQL
	Lacks             []string // which of a worker's privileges this role lacks
}

// tablesSQL lists the tables named $2 in schema $1 and the history's partitions. The privilege functions return NULL
// for a partition that was dropped meanwhile.
const tablesSQL = `SELECT c.oid, c.relname::text, $3::text || '.' || quote_ident(c.relname), h.oid IS NOT NULL, c.relpersistence = 'u',
		EXISTS (SELECT FROM pg_options_to_table(c.reloptions) o
			WHERE CASE WHEN o.option_name = 'autovacuum_enabled' THEN NOT o.option_value::boolean END),
		c.relrowsecurity, row_security_active(c.oid), EXISTS (SELECT FROM pg_index x WHERE x.indrelid = c.oid AND x.indisprimary),
		c.relkind = 'r' AND c.relreplident <> 'f' AND NOT EXISTS (SELECT FROM pg_index x WHERE x.indrelid = c.oid
			AND CASE c.relreplident WHEN 'd' THEN x.indisprimary WHEN 'i' THEN x.indisreplident END),
		coalesce(NOT pg_has_role(h.relowner, c.relowner, 'USAGE'), false), coalesce(quote_ident(pg_get_userbyid(h.relowner)), ''),
		array(SELECT p FROM unnest('{SELECT,INSERT,UPDATE,DELETE}'::text[]) AS p WHERE NOT has_table_privilege(c.oid, p))
	FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
	LEFT JOIN (pg_inherits i JOIN pg_class h ON h.oid = i.inhparent AND h.relname = 'history')
		ON i.inhrelid = c.oid AND h.relnamespace = n.oid
	WHERE n.nspname = $1::text AND c.relkind IN ('r', 'p') AND (c.relname = ANY ($2::text[]) OR h.oid IS NOT NULL)
	ORDER BY c.relname`

// queryStructs runs a query whose columns are the fields of T. Like [Check], it is exempt from the role's timeouts.
func queryStructs[T any](ctx context.Context, db *pgdb.DB, sql string, args ...any) (out []T, err error) {
	err = db.Batch(ctx, pgdb.TxOptions{Plan: pgdb.FreePlan}, pgdb.Step{SQL: pgdb.NoTimeoutsSQL},
		pgdb.Step{SQL: sql, Args: args, Rows: pgdb.ScanRows(&out, pgx.RowToStructByPos[T])})
	return out, err
}

func (d *diagnoser) readTables(ctx context.Context) (err error) {
	d.tables, err = queryStructs[tableState](ctx, d.db, tablesSQL, d.db.Schema(), d.want.tables, d.db.QuotedSchema())
	return err
}

func (d *diagnoser) hasTable(name string) bool {
	return slices.ContainsFunc(d.tables, func(t tableState) bool { return t.Name == name })
}

func (d *diagnoser) tableOIDs() []int64 {
	return pgdb.Column(d.tables, func(t tableState) int64 { return int64(t.OID) })
}

// alter returns the names of the tables that need an action, and the ALTER TABLE statements that apply its clause.
func (d *diagnoser) alter(action func(tableState) (clause string, needed bool)) (names string, sql []string) {
	var found []string
	for _, t := range d.tables {
		if clause, needed := action(t); needed {
			found, sql = append(found, t.SQL), append(sql, "ALTER TABLE "+t.SQL+" "+clause)
		}
	}
	return nameList(found), sql
}

func (d *diagnoser) checkTables(context.Context) error {
	for _, name := range d.want.tables {
		if !d.hasTable(name) {
			d.problem("table", fmt.Sprintf("table %s.%s is missing", d.db.QuotedSchema(), name),
				"rename it back, or restore it from a backup")
			d.skipWrites("a table is missing")
		}
	}
	if names, sql := d.alter(func(t tableState) (string, bool) { return "SET LOGGED", t.Unlogged }); sql != nil {
		d.problem("unlogged", "a crash or a failover would empty these unlogged tables: "+names,
			"make them logged, which blocks them while they are rewritten", sql...)
	}
	if names, sql := d.alter(func(t tableState) (string, bool) { return "OWNER TO " + t.ParentOwner, t.Undroppable }); sql != nil {
		d.problem("owner", "reapers cannot drop these history partitions, which another role owns: "+names,
			"give them to the history's owner", sql...)
	}
	const (
		disable = "DISABLE ROW LEVEL SECURITY"
		effect  = ": policies can hide jobs, and large inserts fail because COPY does not support it"
		remedy  = "disable it, or use roles with BYPASSRLS"
	)
	if names, sql := d.alter(func(t tableState) (string, bool) { return disable, t.RowSecurityActive }); sql != nil {
		d.problem("row_security", "row-level security applies to role "+d.session.Role+" on "+names+effect, remedy, sql...)
	}
	if names, sql := d.alter(func(t tableState) (string, bool) { return disable, t.RowSecurity && !t.RowSecurityActive }); sql != nil {
		d.warning("row_security", "row-level security is enabled on "+names+", and may apply to other roles"+effect, remedy, sql...)
	}
	if names, sql := d.alter(func(t tableState) (string, bool) { return "RESET (autovacuum_enabled)", t.NoVacuum }); sql != nil {
		d.warning("autovacuum", "autovacuum is off for "+names+", so dead rows accumulate and slow workers down", "turn it on", sql...)
	}
	return nil
}

// indexesSQL lists the indexes of the tables $1.
const indexesSQL = `SELECT c.relname::text, $2::text || '.' || quote_ident(c.relname), x.indisvalid, c.relkind = 'I', c.relispartition
	FROM pg_index x JOIN pg_class c ON c.oid = x.indexrelid WHERE x.indrelid = ANY ($1::bigint[]::oid[]) ORDER BY 1`

type indexState struct {
	Name, SQL                     string
	Valid, Partitioned, Partition bool
}

func (d *diagnoser) checkIndexes(ctx context.Context) error {
	have, err := queryStructs[indexState](ctx, d.db, indexesSQL, d.tableOIDs(), d.db.QuotedSchema())
	if err != nil {
		return err
	}
	const effect = ", so statements that rely on it fail or read the whole table"
	for _, want := range d.want.indexes {
		if d.hasTable(want.table) && !slices.ContainsFunc(have, func(x indexState) bool { return x.Name == want.name }) {
			d.problem("index", fmt.Sprintf("index %s.%s is missing%s", d.db.QuotedSchema(), want.name, effect), "create it", want.create)
		}
	}
	for _, x := range have {
		known := slices.IndexFunc(d.want.indexes, func(o object) bool { return o.name == x.Name })
		if x.Valid || known < 0 && !x.Partition {
			continue
		}
		sql := []string{"REINDEX INDEX CONCURRENTLY " + x.SQL}
		if x.Partitioned && known >= 0 { // a partition lacks its part, which REINDEX does not create
			sql = []string{"DROP INDEX " + x.SQL, d.want.indexes[known].create}
		}
		d.problem("index", "index "+x.SQL+" is invalid"+effect, "rebuild it, unless it is still being built", sql...)
	}
	return d.checkFairQueues(ctx, have)
}

// triggersSQL lists the triggers of the tables $1.
const triggersSQL = `SELECT tgname::text, tgenabled::text FROM pg_trigger WHERE tgrelid = ANY ($1::bigint[]::oid[])`

// triggerEffect is the effect of a trigger of Coppice that does not fire.
const triggerEffect = "so the counts of dead letters go wrong, or finalizers run without children that they require"

func (d *diagnoser) checkTriggers(ctx context.Context) error {
	type trigger struct{ Name, Enabled string }
	have, err := queryStructs[trigger](ctx, d.db, triggersSQL, d.tableOIDs())
	if err != nil {
		return err
	}
	suppressed := false
	for _, want := range d.want.triggers {
		table := d.db.QuotedSchema() + "." + want.table
		effect := triggerEffect
		if want.table == "completions" {
			effect = "so CompleteTx fails or is slow"
		}
		report := func(state, remedy, sql string) {
			d.problem("trigger", fmt.Sprintf("trigger %s on %s %s, %s", want.name, table, state, effect), remedy, sql)
		}
		enable := "ALTER TABLE " + table + " ENABLE TRIGGER " + want.name
		switch i := slices.IndexFunc(have, func(t trigger) bool { return t.Name == want.name }); {
		case !d.hasTable(want.table):
		case i < 0:
			report("is missing", "create it", want.create)
		case have[i].Enabled == "D":
			report("is disabled", "enable it", enable)
		case have[i].Enabled == "R":
			report("fires only in replica sessions", "enable it for ordinary sessions", enable)
		case have[i].Enabled == "O":
			suppressed = d.session.Replica
		}
	}
	if suppressed {
		d.resetSetting("session_replication_role", "is replica and triggers do not fire, "+triggerEffect, d.session.ReplicaSource)
	}
	return nil
}

// publishedSQL lists the tables of schema $1 whose updates or deletes are published.
const publishedSQL = `SELECT DISTINCT t.tablename::text FROM pg_publication p JOIN pg_publication_tables t ON t.pubname = p.pubname
	WHERE (p.pubupdate OR p.pubdelete) AND t.schemaname = $1::text`

func (d *diagnoser) checkPublications(ctx context.Context) error {
	type table struct{ Name string }
	published, err := queryStructs[table](ctx, d.db, publishedSQL, d.db.Schema())
	if err != nil {
		return err
	}
	names, sql := d.alter(func(t tableState) (string, bool) {
		// With publish_via_partition_root, only the history is listed.
		listed := slices.Contains(published, table{t.Name}) || t.Partition && slices.Contains(published, table{"history"})
		if t.HasKey {
			return "REPLICA IDENTITY DEFAULT", listed && t.NoIdentity
		}
		return "REPLICA IDENTITY FULL", listed && t.NoIdentity
	})
	if sql != nil {
		d.problem("replica_identity", "updates and deletes fail on these tables, which are published without a replica identity: "+names,
			"give them one", sql...)
	}
	return nil
}
