//go:build unix

package chaos_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/access/idempotency"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// absentStandby is a server that waits for a standby that does not exist, so whatever it acknowledges could be lost in a
// failover. Cancelling the wait makes an insert visible. Its repeat writes nothing new, but must wait all the same.
type absentStandby struct {
	admin  *pgxpool.Pool   // its commits do not wait
	config *pgxpool.Config // of connections whose commits do
}

// cancelWaits runs insert and cancels its waits for the standby. It returns whether there were any, and insert's error.
func (s *absentStandby) cancelWaits(t *testing.T, insert func() error) (waited bool, err error) {
	t.Helper()
	done := make(chan error, 1)
	go func() { done <- insert() }()
	require.True(t, waitFor(time.Minute, func() bool {
		waited = queryInt(t, s.admin, `SELECT count(pg_cancel_backend(pid)) FROM pg_stat_activity
			WHERE wait_event = 'SyncRep' AND application_name = 'inserter'`) > 0 || waited
		return len(done) > 0
	}))
	return waited, <-done
}

//nolint:tparallel // each subtest cancels all waits on the server
func TestNoInsertIsAcknowledgedWithoutTheSynchronousStandby(t *testing.T) {
	t.Parallel()
	url := newServer(t).up.URL()
	s := &absentStandby{admin: open(t, url, 1)}
	for _, text := range []string{
		`SET synchronous_commit = local`, `ALTER SYSTEM SET synchronous_standby_names = 'absent'`, `SELECT pg_reload_conf()`,
	} {
		_, err := s.admin.Exec(t.Context(), text)
		require.NoError(t, err)
	}
	var err error
	s.config, err = pgxpool.ParseConfig(url)
	require.NoError(t, err)
	pgdb.ConfigurePool(s.config)
	s.config.ConnConfig.RuntimeParams["synchronous_commit"] = "on"
	s.config.ConnConfig.RuntimeParams["application_name"] = "inserter"
	client := clientOf(t, s.config.Copy())
	require.True(t, waitFor(time.Minute, func() bool {
		waited, _ := s.cancelWaits(t, inserting(t, client, tree.New(leaf{})))
		return waited
	}), "the setting applies")

	t.Run("in Coppice's transaction", func(t *testing.T) { s.testOwnTransactions(t, client) })
	t.Run("in the caller's transaction", func(t *testing.T) { s.testCallersTransactions(t, client) })
	t.Run("with a failover during the repeat", s.testFailovers)
}

func inserting(t *testing.T, client *engine.Client, node *tree.Node) func() error {
	t.Helper()
	return func() error {
		_, err := client.Insert(t.Context(), node)
		return err
	}
}

// keyedNodes returns a node for each way in which an insert reports the holder of key.
func keyedNodes(key string) map[string]*tree.Node {
	return map[string]*tree.Node{
		"a job":           tree.New(leaf{}, tree.Dedup(key)),
		"a rejected tree": tree.New(leaf{}, tree.Dedup(key)).Add(tree.New(leaf{})),
		"a skipped tree":  tree.New(leaf{}, tree.Dedup(key), tree.OnDuplicate(tree.Skip)).Add(tree.New(leaf{})),
	}
}

// Each insert is repeated several times, because taking an id sometimes writes to the WAL.
const repeats = 3

func (s *absentStandby) testOwnTransactions(t *testing.T, client *engine.Client) {
	t.Helper()
	inserts := map[string]func() error{"an idempotency key": func() error {
		_, _, err := idempotency.Do(t.Context(), pgdb.Of(client.Store()), idempotency.Request{Key: "key"},
			func(pgdb.Tx) ([]byte, error) { return []byte(`1`), nil })
		return err
	}}
	for name, node := range keyedNodes("own") {
		inserts[name] = inserting(t, client, node)
	}
	for name, insert := range inserts {
		for try := range repeats {
			_, err := s.cancelWaits(t, insert)
			require.ErrorContains(t, err, "synchronous standby", "%s, try %d", name, try)
		}
	}
}

func (s *absentStandby) testCallersTransactions(t *testing.T, client *engine.Client) {
	t.Helper()
	inserts := map[string]func(pgx.Tx) error{}
	for _, call := range []string{
		`coppice.insert_job('leaf', dedup_key => 'caller') FROM generate_series(1, 3)`,
		`coppice.insert_tree('{"kind": "leaf", "dedup_key": "caller"}')`,
		`coppice.insert_tree('{"kind": "leaf", "dedup_key": "caller", "on_duplicate": "skip", "children": [{"kind": "leaf"}]}')`,
	} {
		inserts[call] = func(tx pgx.Tx) error {
			_, err := tx.Exec(t.Context(), `SELECT `+call)
			return err
		}
	}
	for name, node := range keyedNodes("caller") {
		inserts[name] = func(tx pgx.Tx) error {
			_, err := client.InTx(tx).Insert(t.Context(), node)
			if errors.As(err, new(*engine.DuplicateError)) {
				return nil
			}
			return err
		}
	}
	for name, insert := range inserts {
		for try := range repeats {
			waited, err := s.cancelWaits(t, func() error { return pgx.BeginFunc(t.Context(), client.Store().Pool(), insert) })
			require.NoError(t, err, name)
			require.True(t, waited, "%s, try %d", name, try)
		}
	}

	// A role that may not write messages still gets its answer.
	_, err := s.admin.Exec(t.Context(), `DO $$DECLARE f regprocedure; BEGIN
		FOR f IN SELECT oid FROM pg_proc WHERE proname = 'pg_logical_emit_message' LOOP
			EXECUTE format('REVOKE ALL ON FUNCTION %s FROM PUBLIC', f);
		END LOOP; END$$;
		CREATE ROLE limited; GRANT USAGE ON SCHEMA coppice TO limited;
		GRANT ALL ON coppice.jobs, coppice.job_ids TO limited; ALTER FUNCTION coppice._holder OWNER TO limited`)
	require.NoError(t, err)
	_, err = s.cancelWaits(t, func() error {
		return pgx.BeginFunc(t.Context(), client.Store().Pool(), func(tx pgx.Tx) error {
			_, err := tx.Exec(t.Context(), `SET LOCAL ROLE limited; SET LOCAL search_path = coppice; SELECT _holder('caller')`)
			return errors.Join(err, inserts["a job"](tx))
		})
	})
	require.NoError(t, err)
}

// Every transaction gets a new connection. From the nth on, the server acts as a new primary: it has lost the key's holder,
// and confirms commits at once.
func (s *absentStandby) testFailovers(t *testing.T) {
	for name, node := range keyedNodes("failover") {
		plan, err := tree.NewPlan(node)
		require.NoError(t, err)
		for n := range int64(4) {
			_, err := s.admin.Exec(t.Context(), `DELETE FROM coppice.jobs; SELECT coppice.insert_job('leaf', dedup_key => 'failover')`)
			require.NoError(t, err)
			var opened atomic.Int64
			config := s.config.Copy()
			config.AfterRelease = func(*pgx.Conn) bool { return false }
			config.BeforeConnect = func(ctx context.Context, c *pgx.ConnConfig) (err error) {
				before := opened.Add(1) - 1
				if before == n {
					_, err = s.admin.Exec(ctx, `DELETE FROM coppice.jobs`)
				}
				if before >= n {
					c.RuntimeParams["synchronous_commit"] = "local"
				}
				return err
			}
			db := pgdb.Of(clientOf(t, config).Store())
			_, err = s.cancelWaits(t, func() error {
				_, err := enqueue.Insert(t.Context(), db, plan)
				return err
			})
			if err != nil && !errors.As(err, new(*storetype.DuplicateError)) {
				require.ErrorContains(t, err, "synchronous standby", "%s, connection %d", name, n)
				continue
			}
			require.GreaterOrEqual(t, opened.Load(), n+1, "%s was acknowledged by the old primary", name)
			require.Equal(t, 1, queryInt(t, s.admin, `SELECT count(*) FROM coppice.jobs WHERE dedup_key = 'failover'`),
				"%s was acknowledged and lost, connection %d", name, n)
		}
	}
}
