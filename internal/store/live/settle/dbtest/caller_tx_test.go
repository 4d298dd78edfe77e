package dbtest_test

import (
	"context"
	"database/sql"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testroles"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

type txFixture struct {
	*storetest.Fixture
	w tree.WorkerID
}

func newTxFixture(t *testing.T) txFixture {
	t.Helper()
	k := storetest.New(t)
	return txFixture{k, k.Worker()}
}

// run inserts a tree and claims what is ready.
func (k txFixture) run(node *tree.Node) (tree.ID, []claim.Claim) {
	return k.MustInsert(node)[0], k.MustClaim(k.w, tree.DefaultQueue, 100)
}

func (k txFixture) begin(setup string) pgx.Tx {
	tx, err := k.Pool().BeginTx(k.T.Context(), pgx.TxOptions{BeginQuery: "BEGIN; " + setup})
	require.NoError(k.T, err)
	k.T.Cleanup(func() { _ = tx.Rollback(context.Background()) })
	return tx
}

func (k txFixture) complete(tx pgx.Tx, o settle.Outcome) (*settle.Completion, error) {
	return settle.CompleteTx(k.T.Context(), pgdb.Of(k.Store), pgdb.PgxTx(tx), k.w, "", o, time.Hour)
}

func (k txFixture) mustComplete(tx pgx.Tx, c *claim.Claim) *settle.Completion {
	done, err := k.complete(tx, storetest.Completed(c))
	require.NoError(k.T, err)
	return done
}

func (k txFixture) lookUp(final bool, all ...*settle.Completion) []settle.TxStatus {
	lookups := pgdb.Column(all, func(c *settle.Completion) settle.TxLookup { return settle.TxLookup{Completion: c, Final: final} })
	statuses, err := settle.LookUpTxs(k.T.Context(), pgdb.Of(k.Store), lookups, true)
	require.NoError(k.T, err)
	return statuses
}

func TestOpenCompletionBlocksNeitherSiblingsNorCancellation(t *testing.T) {
	t.Parallel()
	k := newTxFixture(t)
	k.Store = k.WithRole(testroles.Worker)
	parent, claims := k.run(storetest.ParentOf(3, "parents"))
	const impatient = `SET LOCAL lock_timeout = '5s'`
	open, committed, undone := k.begin(impatient), k.begin(impatient), k.begin(impatient)
	all := []*settle.Completion{k.mustComplete(open, &claims[0]), k.mustComplete(committed, &claims[1]), k.mustComplete(undone, &claims[2])}
	require.NoError(t, committed.Commit(t.Context()))
	_, err := undone.Exec(t.Context(), `ROLLBACK`)
	require.NoError(t, err)
	k.RequireState(tree.Completed, claims[1].ID)
	statuses := k.lookUp(true, all...)
	require.Equal(t, settle.TxStatus{Open: true}, statuses[0])
	require.Equal(t, claims[1].ID, statuses[1].Committed.ID)
	require.Zero(t, statuses[2])

	k.MustSettle(k.w, storetest.Completed(&claims[2]))
	k.MustCancel(parent, store.ScopeTree)
	require.NoError(t, open.Commit(t.Context()))
	k.lookUp(false, all[0])
	require.Equal(t, []tree.ID{parent}, k.lookUp(true, all[0])[0].Result.Closing)
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.completions`))
}

func TestRescueOfAJobWaitsForItsOpenCompletion(t *testing.T) {
	t.Parallel()
	k := newTxFixture(t)
	_, claims := k.run(storetest.ParentOf(1, "parents"))
	tx := k.begin("")
	k.mustComplete(tx, &claims[0])
	rescued := make(chan error, 1)
	go func() { rescued <- storetest.ErrorOf(k.RescueJob(t.Context(), claims[0].ID, storetest.Actor())) }()
	k.WaitBlocked(1)
	require.NoError(t, tx.Commit(t.Context()))
	require.ErrorContains(t, <-rescued, "completed")
}

// The job has no worker, and so no rescue lock, when the rescue first asks for that.
func TestRescueOfAJobWaitsForACompletionThatBeginsMeanwhile(t *testing.T) {
	t.Parallel()
	k := newTxFixture(t)
	child := k.MustInsert(storetest.ParentOf(1, "parents"))[1]
	asked, completing := make(chan struct{}), make(chan struct{})
	rescuer := k.WithHooks(storetest.Hook{Before: "SELECT worker_id, root_id FROM", Do: func() {
		close(asked)
		<-completing
	}})
	rescued := make(chan error, 1)
	go func() {
		rescued <- storetest.ErrorOf(lease.RescueJob(t.Context(), pgdb.Of(rescuer), child, storetest.Actor()))
	}()
	<-asked
	tx := k.begin("")
	k.mustComplete(tx, &k.MustClaim(k.w, tree.DefaultQueue, 1)[0])
	close(completing)
	k.WaitBlocked(1)
	require.NoError(t, tx.Commit(t.Context()))
	require.ErrorContains(t, <-rescued, "completed")
}

func TestRescueOfAWorkerSkipsOpenCompletions(t *testing.T) {
	t.Parallel()
	k := newTxFixture(t)
	_, claims := k.run(storetest.ParentOf(3, "parents"))
	committed, undone := k.begin(""), k.begin("")
	k.mustComplete(committed, &claims[0])
	k.mustComplete(undone, &claims[1])
	k.ExpireLease(k.w)
	got, err := lease.Rescue(t.Context(), pgdb.Of(k.Store), 10)
	require.ErrorIs(t, err, storetype.ErrLocked)
	require.Equal(t, 1, got.Retried)
	require.NoError(t, committed.Commit(t.Context()))
	require.NoError(t, undone.Rollback(t.Context()))
	require.Equal(t, 1, k.MustRescue(10).Retried)
	k.RequireState(tree.Completed, claims[0].ID)
}

func TestCompletionFailsInTheCallIfItsClaimIsBeingEnded(t *testing.T) {
	t.Parallel()
	k := newTxFixture(t)
	_, claims := k.run(storetest.ParentOf(2, "parents"))
	completion := k.begin("")
	k.mustComplete(completion, &claims[0])
	rescue := k.begin("")
	_, err := rescue.Exec(t.Context(), `SELECT pg_advisory_xact_lock(tableoid::integer, ((worker_id << 8) | (id & 255))::bit(32)::integer)
		FROM coppice.jobs WHERE id = $1`, claims[1].ID) // the rescue lock
	require.NoError(t, err)
	released := storetest.Completed(&claims[1])
	released.End = settle.Released
	require.NoError(t, storetest.ErrorOf(settle.WriteTx(t.Context(), pgdb.Of(k.Store), rescue, k.w, []*settle.Outcome{&released})))
	for i, first := range []pgx.Tx{completion, rescue} {
		second, failed := k.begin(""), make(chan error, 1)
		go func() { failed <- storetest.ErrorOf(k.complete(second, storetest.Completed(&claims[i]))) }()
		k.WaitBlocked(1)
		require.NoError(t, first.Commit(t.Context()))
		require.ErrorIs(t, <-failed, settle.ErrStale)
		require.NoError(t, second.Rollback(t.Context()))
	}
}

// A restore of its dead child would otherwise end its claim.
func TestFinalizerWithAParentIsLockedInTheCall(t *testing.T) {
	t.Parallel()
	k := newTxFixture(t)
	_, claims := k.run(storetest.Tree(tree.New(storetest.Task{}, tree.Tolerate(1)).Add(storetest.Tasks(1)...)))
	k.MustSettle(k.w, storetest.Dead(&claims[0]))
	tx := k.begin("")
	k.mustComplete(tx, &k.MustClaim(k.w, tree.DefaultQueue, 1)[0])
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM (SELECT FROM coppice.jobs FOR UPDATE SKIP LOCKED) free`))
	require.NoError(t, tx.Commit(t.Context()))
}

func TestChildCompletesWithTheRoleOfTheCall(t *testing.T) {
	t.Parallel()
	k := newTxFixture(t)
	k.Exec(`CREATE TABLE later (role text DEFAULT current_user);
		GRANT INSERT ON later TO PUBLIC;
		CREATE FUNCTION same_role() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN ASSERT NEW.role = current_user; RETURN NULL; END';
		CREATE CONSTRAINT TRIGGER same_role AFTER INSERT ON later INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION same_role()`)
	parent, claims := k.run(storetest.ParentOf(1, "parents"))
	tx := k.begin("")
	k.mustComplete(tx, &claims[0])
	_, err := tx.Exec(t.Context(), `SET LOCAL ROLE pg_database_owner; INSERT INTO later DEFAULT VALUES`)
	require.NoError(t, err)
	require.NoError(t, tx.Commit(t.Context()))
	k.RequireState(tree.Ready, parent)
}

func TestChildCompletesOnceUnderTheCallersSettings(t *testing.T) {
	t.Parallel()
	k := newTxFixture(t)
	k.Exec(`CREATE TABLE seen (id bigint);
		CREATE FUNCTION see() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO seen VALUES (OLD.id); RETURN NULL; END';
		CREATE TRIGGER see AFTER DELETE ON coppice.jobs FOR EACH ROW EXECUTE FUNCTION see()`)
	for _, setup := range []string{
		``, `SET CONSTRAINTS ALL IMMEDIATE`, `SET TRANSACTION ISOLATION LEVEL SERIALIZABLE`, `CREATE TEMP TABLE jobs () ON COMMIT DROP`,
		`ALTER TABLE coppice.completions DISABLE TRIGGER write_completion_at_commit`,
	} {
		parent, claims := k.run(storetest.ParentOf(1, "parents"))
		tx := k.begin(setup)
		err := pgx.BeginFunc(t.Context(), tx, func(savepoint pgx.Tx) error {
			k.mustComplete(savepoint, &claims[0])
			return storetest.ErrorOf(k.complete(savepoint, storetest.Completed(&claims[0])))
		})
		require.ErrorIs(t, err, settle.ErrStale, setup)
		k.mustComplete(tx, &claims[0])
		require.NoError(t, tx.Commit(t.Context()), setup)
		k.RequireState(tree.Ready, parent)
	}

	require.Equal(t, 5, k.QueryInt(`SELECT count(*) FROM coppice.completions`), "wake-ups that nobody has read")
	k.ExpireLease(k.w)
	k.MustRescue(10)
	k.lookUp(true)
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.completions`))
}

func TestChildCompletesInASessionThatSkipsTriggers(t *testing.T) {
	t.Parallel()
	k := newTxFixture(t)
	parent, claims := k.run(storetest.ParentOf(1, "parents"))
	k.DB.Set(t, `session_replication_role = replica`)
	tx := k.begin(`SELECT set_config('search_path', '', true)`)
	k.mustComplete(tx, &claims[0])
	require.NoError(t, tx.Commit(t.Context()))
	k.RequireState(tree.Ready, parent)
}

func TestCompletionFreesADedupKeyAndReportsConflictsBeforeTheCommit(t *testing.T) {
	t.Parallel()
	k := newTxFixture(t)
	_, claims := k.run(storetest.Tree(tree.New(storetest.Task{}, tree.Dedup("key")), tree.New(storetest.Task{})))
	tx, stale := k.begin(""), k.begin(`SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; SELECT 1`)
	k.mustComplete(tx, &claims[0])
	require.ErrorIs(t, tx.QueryRow(t.Context(), `SELECT FROM coppice.jobs WHERE dedup_key = 'key'`).Scan(), pgx.ErrNoRows)
	require.NoError(t, tx.Commit(t.Context()))
	_, err := k.complete(stale, storetest.Completed(&claims[1]))
	require.True(t, pgdb.HasCode(err, "40001"), err)
}

func TestHolderOfTheParentCommitsAheadOfWaitingSiblings(t *testing.T) {
	t.Parallel()
	k := newTxFixture(t)
	parent, claims := k.run(storetest.ParentOf(2, "parents"))
	holder, waiter := k.begin(`SELECT FROM coppice.jobs WHERE parent_id IS NULL FOR UPDATE`), k.begin("")
	k.mustComplete(waiter, &claims[0])
	committed := make(chan error, 1)
	go func() { committed <- waiter.Commit(t.Context()) }()
	k.WaitBlocked(1)
	_, err := holder.Exec(t.Context(), `SELECT FROM coppice.jobs FOR UPDATE NOWAIT`)
	require.NoError(t, err, "the waiter has locked its job before the parent")
	k.mustComplete(holder, &claims[1])
	require.NoError(t, holder.Commit(t.Context()))
	require.NoError(t, <-committed)
	k.RequireState(tree.Ready, parent)
}

// The trigger repeats a statement of the settle, and must follow its changes.
func TestCompletionInATransactionWritesWhatASettleWrites(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newTxFixture(t)
	// The function lists app_version among the job's columns, although it comes from the worker.
	const hasText = `SELECT count(*) FROM pg_proc WHERE proname = 'write_completion'
		AND strpos(regexp_replace(prosrc, '\s|(NEW[.])?app_version,', '', 'g'), regexp_replace($1, '\s', '', 'g')) > 0`
	for _, text := range []string{jobsql.JobColumns, jobsql.EndedColumns, jobsql.Watched, jobsql.BlockedBelow} {
		require.Equal(t, 1, k.QueryInt(hasText, text), "write_completion lacks %s", text)
	}
	const contents = `SELECT array_agg(r::text ORDER BY r::text) FROM (
		SELECT to_jsonb(t) - '{run_at,age_from}'::text[] FROM coppice.jobs t UNION ALL SELECT to_jsonb(t) FROM coppice.dead_jobs t
		UNION ALL SELECT to_jsonb(t) - 'finished_at' FROM coppice.history t UNION ALL SELECT to_jsonb(t) FROM coppice.results t
		UNION ALL SELECT to_jsonb((queue, group_keys, limit_keys, tree_ids)) FROM coppice.marks) AS tables(r)`
	compare := func(o settle.Outcome) {
		var want, got []string
		tx := k.begin("")
		result, err := settle.WriteTx(t.Context(), pgdb.Of(k.Store), tx, k.w, []*settle.Outcome{&o})
		require.NoError(t, err)
		require.NoError(t, tx.QueryRow(t.Context(), contents).Scan(&want))
		require.NoError(t, tx.Rollback(t.Context()))
		tx = k.begin("")
		done, err := k.complete(tx, o)
		require.NoError(t, err)
		require.NoError(t, tx.Commit(t.Context()))
		require.NoError(t, k.Pool().QueryRow(t.Context(), contents).Scan(&got))
		require.Equal(t, want, got)
		woken := k.lookUp(true, done)[0].Result
		for _, ready := range [][]jobsql.Position{result.Ready[tree.DefaultQueue], woken.Ready[tree.DefaultQueue]} {
			for i := range ready {
				ready[i].RunAt = ready[i].RunAt.UTC()
			}
		}
		require.Equal(t, result, woken)
	}
	task := func(options ...tree.Option) *tree.Node { return tree.New(storetest.Task{}, options...) }
	parent := func(options ...tree.Option) *tree.Node { return task(options...).Add(storetest.Tasks(3)...) }
	for _, node := range []*tree.Node{
		parent(), parent(tree.Tolerate(1)), parent(tree.TolerateRatio(1.0 / 3)), parent(tree.TolerateRatio(0.3)),
		parent(tree.OnDead(tree.Proceed)), parent(tree.OnDead(tree.Fail)),
	} {
		root := k.MustInsert(node)[0]
		for _, c := range k.MustClaim(k.w, tree.DefaultQueue, 100) {
			if c.ID == root+1 {
				k.MustSettle(k.w, storetest.Dead(&c))
			} else {
				compare(storetest.Completed(&c))
			}
		}
	}
	moveToDead(k.Fixture, k.MustInsert(parent())[0])
	k.MustInsert(task(), parent(tree.MaxRunning(1)), parent(tree.Open(time.Hour)), parent(tree.At(time.Now().Add(time.Hour))),
		task().Add(parent(), task(tree.Group("g")), task(tree.Group("g")), task(tree.Limit("l")), task(tree.Dedup("d"))),
		task().Add(task(tree.Key("a")), task(tree.Key("b")), task(tree.After("a", "b"))))
	k.Exec(`UPDATE coppice.jobs SET awaited = id % 2 = 0`)
	for range 6 {
		for _, c := range k.MustClaim(k.w, tree.DefaultQueue, 100) {
			o := storetest.Completed(&c)
			o.Keep, o.Result = c.ID%4 > 0, [][]byte{nil, []byte(`"é\\"`), []byte(`1`)}[c.ID%3]
			compare(o)
		}
	}
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE parent_id IS NOT NULL`))
}

func TestCompletionWorksInASchemaOfAnyName(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, schema := range []string{`$user`, `a, "B'`} {
		other := *storetest.New(t)
		m, err := migrations.New(other.DB.URL, schema)
		require.NoError(t, err)
		require.NoError(t, storetest.ErrorOf(m.Up(t.Context())))
		other.Store, err = store.New(other.DB.Pool, schema)
		require.NoError(t, err)
		k := txFixture{&other, other.Worker()}
		_, claims := k.run(storetest.ParentOf(1, "parents"))
		tx := k.begin("")
		done := k.mustComplete(tx, &claims[0])
		require.NoError(t, tx.Commit(t.Context()))
		require.Equal(t, []string{"parents"}, k.lookUp(true, done)[0].Result.Woken)
		require.ErrorIs(t, storetest.ErrorOf(k.complete(k.begin(""), storetest.Completed(&claims[0]))), settle.ErrStale)
	}
}

func TestCompletionStoresItsResultWithEveryDriverAndEncoding(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newTxFixture(t)
	for _, c := range []struct{ driver, params, want string }{
		{"postgres", "", `"€"`},
		{"pgx", "&default_query_exec_mode=exec", `"€"`},
		{"pgx", "&default_query_exec_mode=simple_protocol", `"€"`},
		{"pgx", "&client_encoding=LATIN1", pgdb.EscapeNonASCII(`"€"`)},
	} {
		db, err := sql.Open(c.driver, k.DB.URL+c.params)
		require.NoError(t, err)
		t.Cleanup(func() { _ = db.Close() })
		if c.driver == "pgx" {
			k.Store, err = store.New(k.DB.NewPool(t, c.params), "coppice")
			require.NoError(t, err)
		}
		for result, want := range map[string]string{`"€"`: c.want, ``: `none`} {
			_, claims := k.run(storetest.ParentOf(1, "parents"))
			o := storetest.Completed(&claims[0])
			o.Result = []byte(result)
			var done *settle.Completion
			require.NoError(t, storetest.InSQLTx(t.Context(), db, func(tx *sql.Tx) (err error) {
				done, err = settle.CompleteTx(t.Context(), pgdb.Of(k.Store), pgdb.SQLTx(tx), k.w, "", o, time.Hour)
				return err
			}))
			require.Equal(t, []string{"parents"}, k.lookUp(true, done)[0].Result.Woken)
			require.Equal(t, want, k.QueryText(`SELECT coalesce(result::text, 'none') FROM coppice.history WHERE id = $1`, o.ID))
		}
	}
}

func TestCompletionScansNothingAfterPlanningOnEmptyTables(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newTxFixture(t)
	k.DisableAutovacuum()
	k.Exec(`ANALYZE coppice.jobs, coppice.results, coppice.completions`)
	k.Store = k.WithPoolSize(1)
	const read = `SELECT sum(pg_stat_get_xact_tuples_returned(oid))::bigint FROM pg_class WHERE relnamespace = 'coppice'::regnamespace`
	for _, siblings := range []int{0, 2000} {
		_, claims := k.run(storetest.ParentOf(0, "parents").Add(tree.New(storetest.Task{}, tree.Key("a"))).
			Add(storetest.Tasks(siblings, tree.Queue("other"))...))
		var before, after int
		tx := k.begin(`SET CONSTRAINTS ALL IMMEDIATE; SET LOCAL enable_indexscan = off`)
		require.NoError(t, tx.QueryRow(t.Context(), read).Scan(&before))
		k.mustComplete(tx, &claims[0])
		require.NoError(t, tx.QueryRow(t.Context(), read).Scan(&after))
		require.NoError(t, tx.Commit(t.Context()))
		require.Less(t, after-before, 50)
	}
}
