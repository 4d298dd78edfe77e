package enginetest

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/migrations"
)

// A database that the user names may have the application's tables and connections, and its role may lack CREATEDB. So tests
// share it. Since an install is expensive, a test that ends empties its schema and renames it, and a later test takes that
// spare schema. A killed test returns nothing, so no test can get another's rows.

// maxSpares bounds the spare schemas of one version and role in a database.
const maxSpares = 16

// sparePrefix is followed by a random part.
func sparePrefix() string { return schemaPrefix + "spare_" + schemaHash() + "_" }

// sparesSQL selects the role's schemas with the prefix $1, from the catalog.
const sparesSQL = ` FROM pg_namespace WHERE nspname ^@ $1::text AND pg_get_userbyid(nspowner) = current_user`

// commentSQL returns a statement that records the time in a schema's comment, in seconds since 1970, followed by rest.
func commentSQL(schema, rest string) string {
	return `DO $$ BEGIN EXECUTE format('COMMENT ON SCHEMA ` + schema + ` IS %L',
		'created ' || extract(epoch FROM now())::bigint || '` + rest + `'); END $$`
}

// createSchemas gives the test both its schemas in a shared database.
func (d *database) createSchemas(ctx context.Context) error {
	d.dropStale(ctx)
	err := pgx.BeginTxFunc(ctx, d.pool, lockedTx(), func(tx pgx.Tx) error {
		var spare string
		create := "CREATE SCHEMA " + d.schema
		err := tx.QueryRow(ctx, `SELECT quote_ident(nspname), split_part(coalesce(obj_description(oid, 'pg_namespace'), ''), ' ', 3)`+
			sparesSQL+` LIMIT 1`, sparePrefix()).Scan(&spare, &d.fingerprint)
		if err == nil {
			create = "ALTER SCHEMA " + spare + " RENAME TO " + d.schema
		} else if !errors.Is(err, pgx.ErrNoRows) {
			return err
		}
		_, err = tx.Exec(ctx, create+"; CREATE SCHEMA "+d.schema+appSuffix+"; "+commentSQL(d.schema, "")+"; "+shareExtensionsSQL)
		return err
	})
	if err != nil {
		return fmt.Errorf("create the schema %s: %w", d.schema, err)
	}
	if d.fingerprint != "" {
		// An application that truncates every table that it finds also reaches the spare schemas.
		if found, _ := fingerprint(ctx, d.pool, d.schema); found == d.fingerprint {
			return nil
		}
		if _, err := d.pool.Exec(ctx, "DROP SCHEMA "+d.schema+" CASCADE; CREATE SCHEMA "+d.schema+"; "+commentSQL(d.schema, "")); err != nil {
			return err
		}
	}
	migrator, err := migrations.ForPool(d.pool, d.schema)
	if err == nil {
		_, err = migrator.Up(ctx)
	}
	if err == nil {
		d.fingerprint, err = fingerprint(ctx, d.pool, d.schema)
	}
	return err
}

// lockedTx returns the options of a transaction that excludes those of other tests.
func lockedTx() pgx.TxOptions {
	return pgx.TxOptions{BeginQuery: `BEGIN ISOLATION LEVEL READ COMMITTED; SELECT pg_advisory_xact_lock(` + lockKey + `)`}
}

// fingerprintSQL sums up the catalog's rows for the schema $1, its objects and whatever depends on them. Any DDL adds, removes or
// updates such a row, and an update changes its xmin. It uses the catalog's indexes, without locks.
const fingerprintSQL = `WITH objects AS MATERIALIZED (
	SELECT classid, objid FROM pg_depend WHERE refclassid = 'pg_namespace'::regclass AND refobjid = $1::text::regnamespace
)
SELECT md5(concat_ws(' ', count(*), sum(hashtext(made::text)), (SELECT nspacl FROM pg_namespace WHERE nspname = $1::text),
	(SELECT sum(version_id) FROM {s}.goose_db_version)))
FROM objects o, LATERAL (
	SELECT '0'::xid AS made
	UNION ALL SELECT xmin FROM pg_class WHERE oid = o.objid
	UNION ALL SELECT xmin FROM pg_proc WHERE oid = o.objid
	UNION ALL SELECT xmin FROM pg_sequence WHERE seqrelid = o.objid
	UNION ALL SELECT xmin FROM pg_attribute WHERE attrelid = o.objid AND attnum > 0
	UNION ALL SELECT xmin FROM pg_trigger WHERE tgrelid = o.objid
	UNION ALL SELECT xmin FROM pg_constraint WHERE conrelid = o.objid
	UNION ALL SELECT xmin FROM pg_description WHERE objoid = o.objid
	UNION ALL SELECT (SELECT xmin FROM pg_class WHERE oid = indexrelid) FROM pg_index WHERE indrelid = o.objid
	UNION ALL SELECT xmin FROM pg_depend WHERE refclassid = o.classid AND refobjid = o.objid
	OFFSET 0
) found`

// fingerprint returns a value that changes when a schema's definitions or privileges do, but not with its name or its jobs.
func fingerprint(ctx context.Context, db migrations.Querier, schema string) (sum string, err error) {
	err = db.QueryRow(ctx, strings.ReplaceAll(fingerprintSQL, "{s}", schema), schema).Scan(&sum)
	return sum, err
}

// dropStale drops a few schemas that no test has taken or returned for a day. It reads the catalog. Errors are ignored, since
// another test may be dropping them too.
func (d *database) dropStale(ctx context.Context) {
	rows, _ := d.pool.Query(ctx, `SELECT nspname::text FROM pg_namespace WHERE pg_get_userbyid(nspowner) = current_user
		AND nspname ~ $1::text AND NOT nspname ^@ $2::text
		AND substring(obj_description(oid, 'pg_namespace') FROM '^created ([0-9]{10})\M')::bigint
			< extract(epoch FROM now() - interval '1 day') LIMIT 2`, "^"+schemaPrefix+"(spare_[0-9a-f]+_)?[a-z2-7]{16}$", sparePrefix())
	stale, _ := pgx.CollectRows(rows, pgx.RowTo[string])
	for _, name := range stale {
		_, _ = d.pool.Exec(ctx, "SET LOCAL lock_timeout = '100ms'; DROP SCHEMA IF EXISTS "+name+", "+name+appSuffix+" CASCADE")
	}
}

// removeSchemas ends the test's remaining transactions, whose locks would keep the schemas, and removes those.
func (d *database) removeSchemas(ctx context.Context, conn *pgx.Conn) error {
	_, err := conn.Exec(ctx, fmt.Sprintf(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity
		WHERE application_name = '%[1]s' AND usename = session_user AND pid <> pg_backend_pid() AND xact_start IS NOT NULL;
		DROP SCHEMA IF EXISTS %[1]s%[2]s CASCADE`, d.schema, appSuffix))
	if err != nil {
		return err
	}
	committed := pgx.TxOptions{IsoLevel: pgx.ReadCommitted}
	if pgx.BeginTxFunc(ctx, conn, committed, func(tx pgx.Tx) error { return d.makeSpare(ctx, tx) }) != nil {
		if _, err := conn.Exec(ctx, "DROP SCHEMA IF EXISTS "+d.schema+" CASCADE"); err != nil {
			return err
		}
	}
	return pgx.BeginTxFunc(ctx, conn, lockedTx(), func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, dropExtensionsSQL)
		return err
	})
}

// restartSQL drops the history's daily partitions, and restarts the sequences. It reads the catalog.
const restartSQL = `DO $$ DECLARE
	part regclass;
BEGIN
	FOR part IN SELECT inhrelid FROM pg_inherits WHERE inhparent = {history} AND inhrelid <> '{s}.history_default'::regclass LOOP
		EXECUTE 'DROP TABLE ' || part;
	END LOOP;
	PERFORM setval(seqrelid, seqstart, false) FROM pg_sequence
	WHERE (SELECT relnamespace FROM pg_class WHERE oid = seqrelid AND relname NOT LIKE 'goose%') = {name}::regnamespace;
END $$`

// makeSpare returns the schema to its state after the install, and renames it. It locks all tables first, because a worker that
// the test has left running could otherwise write to one after it was emptied.
func (d *database) makeSpare(ctx context.Context, tx pgx.Tx) error {
	db, err := pgdb.New(d.pool, d.schema)
	if err != nil {
		return err
	}
	lock := "SET LOCAL lock_timeout = '100ms'; LOCK {s}." + strings.Join(tableNames(), ", {s}.") + " IN EXCLUSIVE MODE; "
	if _, err := tx.Exec(ctx, db.SQL(lock+restartSQL)); err != nil {
		return err
	}
	var spares int
	if err := tx.QueryRow(ctx, `SELECT count(*)`+sparesSQL, sparePrefix()).Scan(&spares); err != nil {
		return err
	}
	if found, err := fingerprint(ctx, tx, d.schema); err != nil || found != d.fingerprint || spares >= maxSpares {
		return errors.New("the schema has changed, or is not needed")
	}
	if err := deleteRows(ctx, db, pgdb.PgxTx(tx), nil); err != nil {
		return err
	}
	spare := sparePrefix() + strings.TrimPrefix(d.schema, schemaPrefix)
	_, err = tx.Exec(ctx, commentSQL(d.schema, " "+d.fingerprint)+"; ALTER SCHEMA "+d.schema+" RENAME TO "+spare)
	return err
}
