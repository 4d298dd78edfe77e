package enqueue_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/coppicehq/coppice/internal/store/storetest"
	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// concurrently starts n calls of f at the same moment and returns their results.
func concurrently[T any](n int, f func(i int) (T, error)) ([]T, error) {
	start := make(chan struct{})
	out := make([]T, n)
	var group errgroup.Group
	for i := range n {
		group.Go(func() (err error) {
			<-start
			out[i], err = f(i)
			return err
		})
	}
	close(start)
	return out, group.Wait()
}

func TestConcurrentInsertsOfOneKeyShareOneJob(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	const callers = 50
	s := in.Configured(func(c *pgxpool.Config) { c.MaxConns = callers })
	for round := range 5 {
		p := storetest.PlanOf(t, storetest.Deduped(fmt.Sprint(round)))
		out, err := concurrently(callers, func(int) ([]store.Inserted, error) { return s.Insert(t.Context(), p) })
		require.NoError(t, err)
		made := 0
		for _, one := range out {
			require.Equal(t, out[0][0].ID, one[0].ID)
			if !one[0].Duplicate {
				made++
			}
		}
		require.Equal(t, 1, made)
		require.Equal(t, round+1, in.JobCount())
	}
}

// Each insert returns a job that was live during the call, and at most one job is live at the end.
func TestInsertsRacingHolderCompletionAllSucceed(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	in := storetest.NewInserter(t)
	const callers = 6
	times := storetest.Rounds(80)
	s := in.Configured(func(c *pgxpool.Config) { c.MaxConns = callers + 1 })
	single, whole := storetest.PlanOf(t, storetest.Deduped("a")), storetest.PlanOf(t, tree.New(storetest.Item{}).Add(storetest.Deduped("a"), tree.New(storetest.Item{})))
	taken := 0
	for range times {
		in.Exec(`DELETE FROM coppice.jobs`)
		holder := in.MustInsert(storetest.Deduped("a"))[0].ID
		out, err := concurrently(callers+1, func(i int) (store.Inserted, error) {
			switch i {
			case callers:
				_, err := s.Pool().Exec(context.Background(), `DELETE FROM coppice.jobs WHERE id = $1`, int64(holder))
				return store.Inserted{ID: holder, Duplicate: true}, err
			case 0:
				out, err := s.Insert(context.Background(), whole)
				var held *store.DuplicateError
				if errors.As(err, &held) {
					return store.Inserted{ID: held.ID, Duplicate: true}, nil
				}
				if err != nil {
					return store.Inserted{}, err
				}
				return store.Inserted{ID: out[1].ID}, nil
			}
			out, err := s.Insert(context.Background(), single)
			if err != nil {
				return store.Inserted{}, err
			}
			return out[0], nil
		})
		require.NoError(t, err)
		made := slices.DeleteFunc(slices.Clone(out), func(one store.Inserted) bool { return one.Duplicate })
		require.LessOrEqual(t, len(made), 1, "one job takes the key over")
		for _, one := range out {
			if one.ID != holder {
				require.Equal(t, made[0].ID, one.ID)
			}
		}
		taken += len(made)
	}
	t.Logf("the key was taken over in %d of %d rounds", taken, times)

	in.Exec(`DELETE FROM coppice.jobs`) // finally, force an insert to meet an uncommitted completion
	holder := in.MustInsert(storetest.Deduped("a"))[0].ID
	commit := in.Lock(`DELETE FROM coppice.jobs WHERE id = $1`, int64(holder))
	late := make(chan []store.Inserted, 1)
	go func() {
		out, err := s.Insert(context.Background(), single)
		assert.NoError(t, err)
		late <- out
	}()
	in.WaitBlocked(1)
	commit()
	require.False(t, (<-late)[0].Duplicate)
}

// The larger case is split into several statements.
func TestInsertsOfKeysInOppositeOrdersDoNotDeadlock(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	in := storetest.NewInserter(t)
	for _, c := range []struct{ keys, rounds int }{{50, 40}, {5_200, 2}} {
		var up []*tree.Node
		for i := range c.keys {
			up = append(up, storetest.Deduped(fmt.Sprint(i)))
		}
		down := slices.Clone(up)
		slices.Reverse(down)
		plans := []*tree.Plan{storetest.PlanOf(t, up...), storetest.PlanOf(t, down...)}
		for range c.rounds {
			in.Exec(`DELETE FROM coppice.jobs`)
			_, err := concurrently(4, func(i int) (struct{}, error) {
				return struct{}{}, in.InTx(pgx.TxOptions{}, func(tx pgx.Tx) error {
					_, err := in.InsertTx(context.Background(), store.PgxTx(tx), plans[i%2])
					return err
				})
			})
			require.NoError(t, err)
			require.Equal(t, c.keys, in.JobCount())
		}
	}
}

// All kinds of insert race on connections that default to snapshot isolation.
func TestInsertWorksAtAnyDefaultIsolationLevel(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, level := range []string{"repeatable read", "serializable"} {
		in := storetest.NewInserter(t)
		s := in.Configured(func(c *pgxpool.Config) { c.ConnConfig.RuntimeParams["default_transaction_isolation"] = level })
		plans := []*tree.Plan{
			storetest.PlanOf(t, tree.New(storetest.Item{})), storetest.PlanOf(t, tree.New(storetest.Item{}).Add(tree.New(storetest.Item{}))), storetest.PlanOf(t, sampleNodes(450, false)...),
			storetest.PlanOf(t, storetest.Deduped("a"), storetest.Deduped("b")), storetest.PlanOf(t, storetest.Deduped("c")),
		}
		for range 10 {
			_, err := concurrently(10, func(i int) ([]store.Inserted, error) { return s.Insert(context.Background(), plans[i%len(plans)]) })
			require.NoError(t, err, level)
		}
		require.Equal(t, 10*2*(1+2+450)+3, in.JobCount())
	}
}
