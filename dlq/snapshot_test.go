package dlq_test

import (
	"context"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// intruder changes something behind the first statement that looks at a table of dead letters.
type intruder struct {
	change func()
	once   sync.Once
}

type looked struct{}

func (i *intruder) TraceQueryStart(ctx context.Context, _ *pgx.Conn, q pgx.TraceQueryStartData) context.Context {
	return context.WithValue(ctx, looked{}, len(q.Args) > 0)
}

func (i *intruder) TraceQueryEnd(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryEndData) {
	if did, ok := ctx.Value(looked{}).(bool); ok && did {
		i.once.Do(i.change)
	}
}

// disturbed looks at the same dead letters, and has the change happen in the middle of its next answer.
func (f *fixture) disturbed(change func()) (*dlq.Letters, *intruder) {
	f.t.Helper()
	config, err := pgxpool.ParseConfig(f.db.URL)
	require.NoError(f.t, err)
	i := &intruder{change: change}
	config.ConnConfig.Tracer = i
	pool, err := pgxpool.NewWithConfig(f.t.Context(), config)
	require.NoError(f.t, err)
	f.t.Cleanup(pool.Close)
	st, err := store.New(pool, f.db.Schema)
	require.NoError(f.t, err)
	return dlq.New(st), i
}

// TestAnAnswerAboutDeadLettersIsOfOneSnapshot changes in the middle of an answer what it is about: it tells what was there, or what is,
// and never a mixture.
func TestAnAnswerAboutDeadLettersIsOfOneSnapshot(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	// An orphan (2) with two dead children, one of which failed before.
	grove := func(t *testing.T) *fixture {
		t.Helper()
		f := newFixture(t)
		f.put(row{"id": 2, "root_id": 1, "parent_id": 1, "round": 1, "dead": 2})
		f.put(row{"id": 3, "root_id": 1, "parent_id": 2, "error": "the disk is full"})
		f.put(row{"id": 4, "root_id": 1, "parent_id": 2, "error": "the disk is full"})
		f.exec(`INSERT INTO coppice.job_errors (job_id, root_id, attempt, round, outcome, error) VALUES (3, 1, 1, 0, 'error', 'the disk is full')`)
		f.exec(`SELECT setval('coppice.job_ids', 1000)`)
		return f
	}
	children := dlq.Filter{ParentID: 2}
	for name, ask := range map[string]func(*testing.T, *dlq.Letters){
		"one whole": func(t *testing.T, l *dlq.Letters) {
			t.Helper()
			got, err := l.Get(t.Context(), 3)
			require.NoError(t, err)
			require.Len(t, got.Errors, 1)
		},
		"list": func(t *testing.T, l *dlq.Letters) {
			t.Helper()
			got, _, err := l.List(t.Context(), children, dlq.Page{})
			require.NoError(t, err)
			require.Len(t, got, 2)
		},
		"groups": func(t *testing.T, l *dlq.Letters) {
			t.Helper()
			got, _, err := l.Groups(t.Context(), children)
			require.NoError(t, err)
			require.Len(t, got, 1)
			require.EqualValues(t, 2, got[0].Count)
		},
		"count": func(t *testing.T, l *dlq.Letters) {
			t.Helper()
			got, err := l.Count(t.Context(), children)
			require.NoError(t, err)
			require.EqualValues(t, 2, got)
		},
		"plan": func(t *testing.T, l *dlq.Letters) {
			t.Helper()
			got, matched, err := l.PlanMatching(t.Context(), dlq.Options{Detach: true}, children)
			require.NoError(t, err)
			require.EqualValues(t, 2, matched)
			require.Equal(t, 3, got.Jobs)
			require.Empty(t, got.Refused)
		},
	} {
		for change, do := range map[string]func(*fixture) error{
			// All of it leaves the tree that the parent was of.
			"a retry": func(f *fixture) error {
				_, err := f.Retry(context.Background(), me(), dlq.Options{Detach: true}, 3)
				return err
			},
			"a delete": func(f *fixture) error {
				_, err := f.Delete(context.Background(), me(), 3, 4)
				return err
			},
		} {
			t.Run(name+", "+change, func(t *testing.T) {
				t.Parallel()
				f := grove(t)
				came := false
				letters, i := f.disturbed(func() {
					came = true
					if err := do(f); err != nil {
						t.Error(err)
					}
				})
				ask(t, letters)
				i.once.Do(i.change) // an answer of one statement has no middle
				require.True(t, came)
				require.NotEqual(t, []tree.ID{2, 3, 4}, f.matching(dlq.Filter{}))
			})
		}
	}
}
