package engine_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/lib/pq"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// setup is a combination of a driver, a pgx query mode and database settings.
type setup struct {
	driver, mode, dateStyle, zone, isolation string
	encoding                                 encodingSetup
}

// encodingSetup is the database's encoding, its default client_encoding, and whether the URL has client_encoding=UTF8.
type encodingSetup struct {
	server, client string
	converts       bool
}

// setups returns the rows of an orthogonal array, in which each value of a setting meets each value of every other.
func setups() (all []setup) {
	drivers := []string{"pgx", "stdlib", "pq"}
	modes := []string{"cache_statement", "exec", "simple_protocol", "cache_describe", "describe_exec"}
	dateStyles := []string{"ISO, MDY", "SQL, DMY", "German", "Postgres, YMD"}
	zones := []string{"UTC", "Asia/Kathmandu", "Pacific/Kiritimati", "America/St_Johns"}
	isolations := []string{"read committed", "repeatable read", "serializable"}
	encodings := []encodingSetup{
		{"UTF8", "UTF8", false},
		{"LATIN1", "LATIN1", false},
		{"LATIN1", "LATIN1", true},
		{"UTF8", "LATIN1", false},
		{"SQL_ASCII", "SQL_ASCII", false},
	}
	for i, mode := range modes {
		for j, encoding := range encodings {
			pick := func(from []string, step int) string { return from[(i+step*j)%5%len(from)] }
			all = append(all, setup{pick(drivers, 1), mode, pick(dateStyles, 2), pick(zones, 3), pick(isolations, 4), encoding})
		}
	}
	return all
}

// open creates the database, and returns a fixture and the parameters of its URL.
func (s setup) open(t *testing.T) (k *fixture, params string) {
	t.Helper()
	db := testdb.NewEncoded(t, s.encoding.server)
	db.Set(t, "datestyle = '"+s.dateStyle+"'", "timezone = '"+s.zone+"'", "client_encoding = "+s.encoding.client,
		"default_transaction_isolation = '"+s.isolation+"'")
	if s.dateStyle != "ISO, MDY" {
		db.Set(t, "intervalstyle = sql_standard", "extra_float_digits = -15", "bytea_output = escape", "transform_null_equals = on",
			"quote_all_identifiers = on", "search_path = ''", "default_transaction_deferrable = on", "array_nulls = off")
		if s.mode != "simple_protocol" { // which pgx rejects with this setting
			db.Set(t, "standard_conforming_strings = off")
		}
	}
	params = "&default_query_exec_mode=" + s.mode
	if s.encoding.converts || s.mode == "simple_protocol" { // which pgx rejects with any other encoding
		params += "&client_encoding=UTF8"
	}
	return newFixtureOn(t, db, db.NewPool(t, params)), params
}

// inTx commits a transaction of the driver in which f has run.
func (k *fixture) inTx(driver, params string, f func(engine.Inserter, store.Tx)) {
	t := k.t
	t.Helper()
	config, err := pgx.ParseConfig(k.db.URL + params)
	require.NoError(t, err)
	var db *sql.DB
	switch driver {
	case "pgx":
		conn, err := pgx.ConnectConfig(t.Context(), config)
		require.NoError(t, err)
		defer func() { require.NoError(t, conn.Close(context.Background())) }()
		require.NoError(t, pgx.BeginFunc(t.Context(), conn, func(tx pgx.Tx) error {
			f(k.InTx(tx), store.PgxTx(tx))
			return nil
		}))
		return
	case "stdlib":
		db = stdlib.OpenDB(*config)
	default:
		connector, err := pq.NewConnector(fmt.Sprintf("host='%s' port=%d user='%s' password='%s' dbname='%s' sslmode=disable",
			config.Host, config.Port, config.User, config.Password, config.Database))
		require.NoError(t, err)
		db = sql.OpenDB(connector)
	}
	defer func() { require.NoError(t, db.Close()) }()
	tx, err := db.BeginTx(t.Context(), nil)
	require.NoError(t, err)
	defer func() { _ = tx.Rollback() }()
	f(k.InSQLTx(tx), store.SQLTx(tx))
	require.NoError(t, tx.Commit())
}

// letter is a job with text outside ASCII. As a child it fails until it has been restored.
type letter struct{ To string }

func (letter) Kind() string { return "letter" }

const addressee = `Müller \ "Größe"`

func TestJobsWorkUnderEveryPairOfSettings(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, s := range setups() {
		t.Run(fmt.Sprint(s), func(t *testing.T) {
			t.Parallel()
			k, params := s.open(t)
			ctx, st, by := t.Context(), k.Store(), engine.By{Actor: "ann"}
			var restored atomic.Bool
			engine.MustWork(k.reg, func(ctx context.Context, job *engine.Job[letter]) (string, error) {
				assert.Equal(t, addressee, job.Args.To)
				assert.Equal(t, []string{addressee}, job.Tags)
				assert.Equal(t, map[string]string{"to": addressee}, job.Meta())
				assert.WithinDuration(t, time.Now(), job.CreatedAt, 10*time.Minute)
				step, err := engine.Effect(ctx, engine.Once, "print", func(context.Context) (string, error) { return job.Args.To, nil })
				assert.NoError(t, err)
				if job.ParentID == 0 || !restored.Load() {
					return "", engine.Fatal(errors.Join(errors.New(step), job.SetProgress(ctx, 0.375, step)))
				}
				var checkpoint string
				_, err = job.Checkpoint(&checkpoint)
				return step + checkpoint, err
			})
			engine.MustFinalize(k.reg, func(ctx context.Context, _ *engine.Job[letter], kids *engine.Children) (all string, _ error) {
				for kid, err := range engine.Results[string](ctx, kids) {
					assert.NoError(t, err)
					all += kid.Key + kid.Value
				}
				return all, nil
			})

			send := func(options ...tree.Option) *tree.Node {
				return tree.New(letter{addressee}, append(options, tree.Tags(addressee), tree.Meta("to", addressee))...)
			}
			far := time.Date(9999, 12, 31, 23, 0, 0, 0, time.UTC)
			var jobs []engine.Receipt
			k.inTx(s.driver, params, func(in engine.Inserter, _ store.Tx) {
				var err error
				jobs, err = in.InsertMany(ctx, send().Add(send(tree.Key("k"))), send(), send(tree.At(far)))
				require.NoError(t, err)
			})
			later := []*tree.Node{send(tree.At(far)), send(tree.At(far), tree.Group("g"))} // an array with a NULL element
			_, err := k.InsertMany(ctx, later...)
			require.NoError(t, err)
			k.insert(send(tree.At(far)))
			k.insert(send(tree.At(far), tree.Dedup("d")))
			var grouped int
			require.NoError(t, k.db.Pool.QueryRow(ctx, `SELECT count(group_key) FROM coppice.jobs`).Scan(&grouped))
			require.Equal(t, 1, grouped)
			root, child, single := jobs[0].ID, jobs[0].IDs[1], jobs[1].ID
			require.True(t, far.Equal(k.await(jobs[2].ID, tree.Scheduled).RunAt))
			w := k.work(engine.WorkerConfig{PollInterval: 50 * time.Millisecond})
			k.await(single, tree.Dead)
			require.InDelta(t, 0.375, *k.await(child, tree.Dead).Progress, 0)

			for _, filter := range []deadletter.DeadFilter{{Text: "GRÖ", FailedAfter: time.Now().Add(-time.Hour)}, {ParentID: root}} {
				dead, _, err := deadletter.DeadLetters(ctx, pgdb.Of(st), filter, deadletter.DeadPage{})
				require.NoError(t, err)
				require.NotEmpty(t, dead)
				require.Contains(t, dead[0].Error, addressee)
				require.WithinDuration(t, time.Now(), dead[0].FailedAt, 10*time.Minute)
			}
			_, err = deadletter.PlanRestore(ctx, pgdb.Of(st), []tree.ID{child}, deadletter.RestoreOptions{})
			require.NoError(t, err)
			restored.Store(true)
			k.inTx(s.driver, params, func(_ engine.Inserter, tx store.Tx) {
				_, err := deadletter.RestoreTx(ctx, pgdb.Of(st), tx, []tree.ID{child}, deadletter.RestoreOptions{}, by)
				require.NoError(t, err)
			})
			k.await(root, tree.Completed)
			all, err := engine.Wait[string](ctx, k.Client, root)
			require.NoError(t, err)
			require.Equal(t, "k"+addressee+addressee, all)

			_, err = deadletter.SetDeadRetention(ctx, pgdb.Of(st), tree.DefaultQueue, new(time.Hour), by)
			require.NoError(t, err)
			_, err = k.db.Pool.Exec(ctx, `UPDATE coppice.dead_jobs SET failed_at = failed_at - interval '61 minutes'`)
			require.NoError(t, err)
			purged, err := deadletter.PurgeDead(ctx, pgdb.Of(st), tree.DefaultQueue, 10)
			require.NoError(t, err)
			require.Equal(t, 1, purged.Entries)
			require.NoError(t, w.Health().Err())
		})
	}
}
