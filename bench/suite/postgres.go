package suite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/bench/record"
	"github.com/coppicehq/coppice/bench/wire"
	"github.com/coppicehq/coppice/internal/pglocal"
)

// serverSettings are the settings that differ from pglocal's defaults. Commits stay durable. A run fits between two
// checkpoints, so that none affects a peer's figures.
func serverSettings() [][2]string {
	return [][2]string{
		{"shared_buffers", "1GB"},
		{"max_wal_size", "8GB"},
		{"checkpoint_timeout", "1h"},
		{"max_connections", "700"},       // 200 workers have three each
		{"track_commit_timestamp", "on"}, // for the time from a commit to what it starts
	}
}

// shownSettings are reported with the figures.
func shownSettings() []string {
	return []string{
		"fsync", "synchronous_commit", "full_page_writes", "wal_level", "shared_buffers", "max_wal_size", "checkpoint_timeout",
		"track_commit_timestamp", "autovacuum",
	}
}

// postgres is the private server that all peers use, one after the other.
type postgres struct {
	options    pglocal.Options
	server     *pglocal.Server
	admin      *pgx.Conn
	statements bool   // pg_stat_statements is loaded
	template   string // of new databases; "": an empty one
}

// errBusy reports that another benchmark run is using the servers.
var errBusy = errors.New("another benchmark run is in progress")

// startPostgres creates a private server in folder. It deletes the data of a killed benchmark run, and fails with
// errBusy if one is in progress.
func startPostgres(ctx context.Context, folder string, o Options) (_ *postgres, err error) {
	p := &postgres{options: pglocal.Options{Folder: folder, Progress: o.Progress}, statements: o.Statements}
	if err := pglocal.Reset(ctx, p.options); err != nil {
		var used *pglocal.InUseError
		if errors.As(err, &used) {
			return nil, fmt.Errorf("%w: %w", errBusy, err)
		}
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, p.stop(context.WithoutCancel(ctx)))
		}
	}()
	if err := p.connect(ctx); err != nil {
		return nil, err
	}
	settings := serverSettings()
	if p.statements {
		if _, err := p.admin.Exec(ctx, "CREATE EXTENSION pg_stat_statements"); err != nil {
			return nil, fmt.Errorf("install pg_stat_statements: %w", err)
		}
		settings = append(settings, [2]string{"shared_preload_libraries", "pg_stat_statements"})
	}
	for _, s := range settings {
		if _, err := p.admin.Exec(ctx, fmt.Sprintf("ALTER SYSTEM SET %s = '%s'", s[0], s[1])); err != nil {
			return nil, fmt.Errorf("set %s: %w", s[0], err)
		}
	}
	// Some settings need a restart.
	if err := p.disconnect(ctx); err != nil {
		return nil, err
	}
	return p, p.connect(ctx)
}

func (p *postgres) connect(ctx context.Context) (err error) {
	if p.server, err = pglocal.Start(ctx, p.options); err != nil {
		return err
	}
	p.admin, err = pgx.Connect(ctx, p.server.URL())
	return err
}

// disconnect ends the use of the server, which stops with its last user.
func (p *postgres) disconnect(ctx context.Context) (err error) {
	if p.admin != nil {
		err = p.admin.Close(ctx)
		p.admin = nil
	}
	if p.server != nil {
		err = errors.Join(err, p.server.Close(ctx))
		p.server = nil
	}
	return err
}

// stop stops the server and deletes its data.
func (p *postgres) stop(ctx context.Context) error {
	return errors.Join(p.disconnect(ctx), pglocal.Reset(ctx, p.options))
}

// resetDatabases replaces the last run's databases with empty ones for the task.
func (p *postgres) resetDatabases(ctx context.Context, task *wire.Task) error {
	u, err := url.Parse(p.server.URL())
	if err != nil {
		return err
	}
	statements := []string{"DROP DATABASE IF EXISTS run WITH (FORCE)", "DROP DATABASE IF EXISTS control WITH (FORCE)"}
	create := func(name string) string {
		statements = append(statements, "CREATE DATABASE "+name+" TEMPLATE "+cmp.Or(p.template, "template0"))
		u.Path = "/" + name
		return u.String()
	}
	task.Database = create("run")
	if task.Pairs > 0 {
		task.Control = create("control")
	}
	if p.template == "" { // short runs make do with the checkpoint of DROP DATABASE
		statements = append(statements, "CHECKPOINT") // flushes the last run's dirty pages
	}
	for _, sql := range statements {
		if _, err := p.admin.Exec(ctx, sql); err != nil {
			return fmt.Errorf("prepare a database: %w", err)
		}
	}
	return nil
}

// settings reads the reported settings.
func (p *postgres) settings(ctx context.Context) (map[string]string, error) {
	out := map[string]string{}
	for _, name := range slices.Concat([]string{"server_version"}, shownSettings()) {
		var value string
		if err := p.admin.QueryRow(ctx, "SELECT current_setting($1)", name).Scan(&value); err != nil {
			return nil, fmt.Errorf("read %s: %w", name, err)
		}
		out["PostgreSQL "+name] = value
	}
	return out, nil
}

// wal is what has been written since the server began.
type wal struct {
	bytes        int64
	transactions int64
}

// written reads the WAL position and the number of writing transactions.
func (p *postgres) written(ctx context.Context) (w wal, err error) {
	err = p.admin.QueryRow(ctx, `SELECT (pg_current_wal_insert_lsn() - '0/0')::bigint,
		pg_snapshot_xmax(pg_current_snapshot())::text::bigint`).Scan(&w.bytes, &w.transactions)
	return w, err
}

// resetStatements forgets the statements so far.
func (p *postgres) resetStatements(ctx context.Context) (err error) {
	if p.statements {
		_, err = p.admin.Exec(ctx, "SELECT pg_stat_statements_reset()")
	}
	return err
}

// topStatements returns the statements of the run's database that took the most time since the reset.
func (p *postgres) topStatements(ctx context.Context) ([]record.Statement, error) {
	if !p.statements {
		return nil, nil
	}
	rows, err := p.admin.Query(ctx, `SELECT calls, rows, total_exec_time, query FROM pg_stat_statements
		WHERE dbid = (SELECT oid FROM pg_database WHERE datname = 'run') ORDER BY 3 DESC LIMIT 10`)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, pgx.RowToStructByPos[record.Statement])
}

// sizes reads how large the run's database is, and its indexes.
func sizes(ctx context.Context, database string) (all, indexes int64, err error) {
	conn, err := pgx.Connect(ctx, database)
	if err != nil {
		return 0, 0, err
	}
	defer conn.Close(ctx) //nolint:errcheck // it was only read
	err = conn.QueryRow(ctx, `SELECT pg_database_size(current_database()),
		coalesce(sum(pg_relation_size(indexrelid)), 0)::bigint FROM pg_stat_user_indexes`).Scan(&all, &indexes)
	return all, indexes, err
}

// holdSnapshot holds a snapshot in the run's database until release is called.
func holdSnapshot(ctx context.Context, database string) (release func(), err error) {
	conn, err := pgx.Connect(ctx, database)
	if err != nil {
		return nil, err
	}
	_, err = conn.Exec(ctx, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT txid_current()", pgx.QueryExecModeSimpleProtocol)
	if err != nil {
		return nil, errors.Join(err, conn.Close(ctx))
	}
	return func() { _ = conn.Close(context.WithoutCancel(ctx)) }, nil
}
