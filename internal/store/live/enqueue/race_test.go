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

	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func TestConcurrentInsertsOfOneKeyShareOneJob(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	const callers = 50
	s := in.Configured(func(c *pgxpool.Config) { c.MaxConns = callers })
	for round := range 5 {
		p := storetest.PlanOf(t, storetest.Deduped(fmt.Sprint(round)))
		out := make([][]store.Inserted, callers)
		storetest.Concurrently(t, callers, func(i int) (err error) {
			out[i], err = s.Insert(t.Context(), p)
			return err
		})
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
	times := storetest.Rounds(t, 80)
	s := in.Configured(func(c *pgxpool.Config) { c.MaxConns = callers + 1 })
	single, whole := storetest.PlanOf(t, storetest.Deduped("a")), storetest.PlanOf(t,
		tree.New(storetest.Item{}).Add(storetest.Deduped("a"), tree.New(storetest.Item{})))
	taken := 0
	for range times {
		in.Exec(`DELETE FROM coppice.jobs`)
		holder := in.MustInsert(storetest.Deduped("a"))[0].ID
		call := func(i int) (store.Inserted, error) {
			switch i {
			case callers:
				_, err := s.Pool().Exec(context.Background(), `DELETE FROM coppice.jobs WHERE id = $1`, int64(holder))
				return store.Inserted{ID: holder, Duplicate: true}, err
			case 0:
				out, err := s.Insert(context.Background(), whole)
				var held *storetype.DuplicateError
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
		}
		out := make([]store.Inserted, callers+1)
		storetest.Concurrently(t, len(out), func(i int) (err error) {
			out[i], err = call(i)
			return err
		})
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
			storetest.Concurrently(t, 4, func(i int) error {
				return in.InTx(pgx.TxOptions{}, func(tx pgx.Tx) error {
					_, err := in.InsertTx(context.Background(), store.PgxTx(tx), plans[i%2])
					return err
				})
			})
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
			storetest.PlanOf(t, tree.New(storetest.Item{})), storetest.PlanOf(t,
				tree.New(storetest.Item{}).Add(tree.New(storetest.Item{}))), storetest.PlanOf(t, sampleNodes(450, false)...),
			storetest.PlanOf(t, storetest.Deduped("a"), storetest.Deduped("b")), storetest.PlanOf(t, storetest.Deduped("c")),
		}
		for range 10 {
			storetest.Concurrently(t, 10, func(i int) error {
				if _, err := s.Insert(context.Background(), plans[i%len(plans)]); err != nil {
					return fmt.Errorf("%s: %w", level, err)
				}
				return nil
			})
		}
		require.Equal(t, 10*2*(1+2+450)+3, in.JobCount())
	}
}
