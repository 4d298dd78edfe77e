package integration_test

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

var errCut = errors.New("the connection was cut")

// cutConn fails after reading a set number of bytes. By then the server has received the whole request.
type cutConn struct {
	net.Conn
	left *atomic.Int64 // negative: it never breaks
}

// Read applies the limit when the bytes arrive. After a slow write, pgx leaves a read waiting, which began before the limit was set.
func (c cutConn) Read(b []byte) (int, error) {
	if c.left.Load() == 0 {
		_ = c.Close()
		return 0, errCut
	}
	n, err := c.Conn.Read(b)
	left := c.left.Load()
	if left < 0 {
		return n, err
	}
	if int64(n) > left {
		_ = c.Close()
		n, err = int(left), errCut
	}
	c.left.Add(-int64(n))
	return n, err
}

// withCutConn returns a store on one connection, and the number of bytes that the connection reads before it fails.
func withCutConn(k *storetest.Fixture) (*store.Store, *atomic.Int64) {
	k.T.Helper()
	left := &atomic.Int64{}
	left.Store(-1)
	config, err := pgxpool.ParseConfig(k.DB.URL)
	require.NoError(k.T, err)
	config.MaxConns = 1
	config.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeExec // no responses to prepares
	dial := config.ConnConfig.DialFunc
	config.ConnConfig.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return cutConn{conn, left}, nil
	}
	s, _ := k.WithConfig(config)
	return s, left
}

// cutEverywhere calls do over a connection that fails after 0, 20, 40, ... bytes of the response, until a call succeeds, and returns
// the number of failures. It calls then after each attempt.
func cutEverywhere(t *testing.T, s *store.Store, left *atomic.Int64, do func() error, then func(broke bool)) (times int) {
	t.Helper()
	for after := int64(0); ; after += 20 {
		require.NoError(t, s.Pool().Ping(t.Context())) // connect first, so that only the call itself fails
		left.Store(after)
		err := do()
		left.Store(-1)
		if err == nil {
			then(false)
			return times
		}
		require.NotErrorAs(t, err, new(*pgconn.PgError))
		times++
		then(true)
	}
}

func TestSettleIsIdempotentAfterLostResponse(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, wrap := range map[string]func(*store.Store) *store.Store{
		"by id":       func(s *store.Store) *store.Store { return s },
		"by location": storetest.SettlingByLocation,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testLostSettleResponses(t, wrap)
		})
	}
}

func testLostSettleResponses(t *testing.T, wrap func(*store.Store) *store.Store) {
	t.Helper()
	k := storetest.New(t)
	s, left := withCutConn(k)
	s = wrap(s)
	w := k.Worker()
	k.WatchReadiness()
	var claims []claim.Claim
	var batch []settle.Outcome
	trees := 0
	prepare := func() {
		k.MustInsert(tree.New(storetest.Task{}, tree.OnDead(tree.Proceed), tree.Queue("parents")).Add(
			tree.New(storetest.Task{}), tree.New(storetest.Task{}), tree.New(storetest.Task{})), tree.New(storetest.Task{}))
		trees++
		claims = k.MustClaim(w, tree.DefaultQueue, 10)
		require.Len(t, claims, 4)
		batch = []settle.Outcome{storetest.Completed(&claims[0]), storetest.Dead(&claims[1]), storetest.Outcome(&claims[2], settle.Cancelled), storetest.Completed(&claims[3])}
	}
	prepare()
	broke := cutEverywhere(t, s, left, func() error {
		_, err := settle.Settle(t.Context(), pgdb.Of(s), w, batch)
		return err
	}, func(broke bool) {
		if broke {
			_, err := k.Settle(t.Context(), w, batch) // outcomes that were already written are reported as lost, not counted twice
			require.NoError(t, err)
		}
		// The interrupted transaction may still be running and hold the parent's lock.
		var parents []claim.Claim
		require.Eventually(t, func() bool {
			parents = k.MustClaim(w, "parents", 10)
			return len(parents) == 1
		}, storetest.Timeout, time.Millisecond)
		require.Equal(t, [3]int{1, 1, 1}, [3]int{parents[0].Completed, parents[0].Dead, parents[0].Cancelled})
		k.MustSettle(w, storetest.Completed(&parents[0]))
		prepare()
	})
	require.Greater(t, broke, 10, "number of cuts")
	k.RequireReadiedOnce(trees - 1)
}

func TestDedupInsertIsIdempotentAfterLostResponse(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, nodes := range [][]*tree.Node{{storetest.Deduped("a")}, {storetest.Deduped("a"), storetest.Deduped("b")}} { // by one statement, and by several
		in := storetest.NewInserter(t)
		s, left := withCutConn(in.Fixture)
		plan := storetest.PlanOf(t, nodes...)
		broke := cutEverywhere(t, s, left, func() error {
			_, err := s.Insert(t.Context(), plan)
			return err
		}, func(bool) {
			first := in.MustInsert(nodes...)[0] // waits for the interrupted insert, which may still commit
			require.Equal(t, first.ID, in.MustInsert(nodes...)[0].ID)
			require.Equal(t, len(nodes), in.JobCount())
			require.Equal(t, int(first.ID), in.QueryInt(`SELECT min(id) FROM coppice.jobs`))
			in.Exec(`DELETE FROM coppice.jobs`)
		})
		require.Greater(t, broke, 3, "number of cuts")
	}
}
