package integrity

import (
	"context"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
)

// CheckDistributed is the [storetype.Problem.Check] of tables that Citus distributes.
const CheckDistributed = "distributed"

// readableCitusSQL lists the tables of Citus's catalog that exist and that the role may read. Citus 12 added pg_dist_schema.
const readableCitusSQL = `array(SELECT t FROM unnest('{pg_dist_partition,pg_dist_schema}'::text[]) AS t
	WHERE has_table_privilege(to_regclass('pg_catalog.' || t), 'SELECT'))`

// distributedSchemaSQL returns a row if Citus distributes schema $1.
const distributedSchemaSQL = `SELECT quote_literal(quote_ident(n.nspname))
	FROM pg_catalog.pg_dist_schema s JOIN pg_namespace n ON n.oid = s.schemaid WHERE n.nspname = $1::text`

// distributedTablesSQL lists those of the tables $2 in schema $1 that have a distribution column, are reference tables
// or have a single shard. Citus's other entries are local tables, which stay on the coordinator. Partitions follow their parent.
const distributedTablesSQL = `SELECT format('%I.%I', n.nspname, c.relname), quote_literal(format('%I.%I', n.nspname, c.relname))
	FROM pg_catalog.pg_dist_partition p JOIN pg_class c ON c.oid = p.logicalrelid JOIN pg_namespace n ON n.oid = c.relnamespace
	WHERE n.nspname = $1::text AND c.relname = ANY ($2::text[]) AND (p.partmethod <> 'n' OR p.repmodel = 't' OR p.colocationid <> 0)
	ORDER BY c.relname`

// Distributed returns the problems of [Diagnose] that concern Citus. It needs no tables, since a distributed schema cannot
// be migrated. It finds nothing if Citus is absent or the role cannot read its catalog.
func Distributed(ctx context.Context, db *pgdb.DB) ([]storetype.Problem, error) {
	d := &diagnoser{db: db, want: schemaObjects(db.QuotedSchema())}
	err := d.readSession(ctx)
	if err == nil {
		err = d.checkCitus(ctx)
	}
	return d.Problems, err
}

func (d *diagnoser) checkCitus(ctx context.Context) error {
	if slices.Contains(d.session.Citus, "pg_dist_schema") {
		schemas, err := queryStructs[struct{ Literal string }](ctx, d.db, distributedSchemaSQL, d.db.Schema())
		if err != nil {
			return err
		}
		if len(schemas) > 0 { // its tables cannot be undistributed one by one
			d.problem(CheckDistributed, fmt.Sprintf("schema %s is distributed by Citus, which is not supported", d.db.QuotedSchema()),
				"keep it on the coordinator", "SELECT citus_schema_undistribute("+schemas[0].Literal+")")
			d.skipWrites("Citus distributes the schema")
			return nil
		}
	}
	if !slices.Contains(d.session.Citus, "pg_dist_partition") {
		return nil
	}
	type table struct{ Name, Literal string }
	tables, err := queryStructs[table](ctx, d.db, distributedTablesSQL, d.db.Schema(), d.want.tables)
	if len(tables) > 0 {
		names := nameList(pgdb.Column(tables, func(t table) string { return t.Name }))
		sql := pgdb.Column(tables, func(t table) string { return "SELECT undistribute_table(" + t.Literal + ")" })
		d.problem(CheckDistributed, "Citus's distributed and reference tables are not supported: "+names,
			"make them ordinary tables on the coordinator", sql...)
		d.skipWrites("Citus distributes a table")
	}
	return err
}
