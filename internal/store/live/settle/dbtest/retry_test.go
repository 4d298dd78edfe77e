package dbtest_test

import (
	"context"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

// afterFailure is a tracer that calls do once, after a batch fails and before its caller gets the error.
type afterFailure struct {
	once sync.Once
	do   func()
}

func (a *afterFailure) TraceBatchStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceBatchStartData) context.Context {
	return ctx
}

func (a *afterFailure) TraceBatchQuery(_ context.Context, _ *pgx.Conn, q pgx.TraceBatchQueryData) {
	if q.Err != nil {
		a.once.Do(a.do)
	}
}

func (a *afterFailure) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData) {}

func (a *afterFailure) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	return ctx
}

func (a *afterFailure) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

// failOnce makes the first UPDATE of jobs by the application "victim" fail with a serialization failure. It counts with a
// sequence, which a rollback does not reset.
func failOnce(k *storetest.Fixture) {
	k.T.Helper()
	k.Exec(`CREATE SEQUENCE failures;
		CREATE FUNCTION fail_once() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			IF current_setting('application_name') = 'victim' AND nextval('failures') = 1 THEN
				RAISE EXCEPTION 'made to fail' USING ERRCODE = 'serialization_failure';
			END IF;
			RETURN NULL;
		END $$;
		CREATE TRIGGER fail_once AFTER UPDATE ON coppice.jobs FOR EACH STATEMENT EXECUTE FUNCTION fail_once()`)
}

func TestRetriedSettleDiscardsEarlierReads(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.MustInsert(storetest.Tasks(2)...)
	claims := k.MustClaim(w, tree.DefaultQueue, 10)
	require.Len(t, claims, 2)
	failOnce(k)
	tracer := &afterFailure{do: func() {
		k.Exec(`UPDATE coppice.jobs SET claim_seq = claim_seq + 1 WHERE id = $1`, int64(claims[0].ID))
	}}
	config, err := pgxpool.ParseConfig(k.DB.URL)
	require.NoError(t, err)
	config.ConnConfig.RuntimeParams["application_name"] = "victim"
	config.ConnConfig.Tracer = tracer
	s, _ := k.WithConfig(config)

	// The first try completes one job and fails on the other. Before the second try, the first job's fence changes.
	got, err := settle.Settle(t.Context(), pgdb.Of(s), w, []settle.Outcome{storetest.Completed(&claims[0]), storetest.Failed(&claims[1])})
	require.NoError(t, err)
	require.Equal(t, 2, k.QueryInt(`SELECT last_value FROM failures`), "the settle was tried twice")
	require.Equal(t, []jobsql.Fence{claims[0].Fence}, got.Lost)
	require.Equal(t, tree.Running, k.MustJob(claims[0].ID).State)
}
