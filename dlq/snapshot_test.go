package dlq_test

import (
	"context"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// changeTracer makes a change right after the first statement that has parameters, which is the first to read dead letters.
type changeTracer struct {
	change func()
	once   sync.Once
}

type hasArgsKey struct{}

func (i *changeTracer) TraceQueryStart(ctx context.Context, _ *pgx.Conn, q pgx.TraceQueryStartData) context.Context {
	return context.WithValue(ctx, hasArgsKey{}, len(q.Args) > 0)
}

func (i *changeTracer) TraceQueryEnd(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryEndData) {
	if hasArgs, ok := ctx.Value(hasArgsKey{}).(bool); ok && hasArgs {
		i.once.Do(i.change)
	}
}

// withConcurrentChange returns a Letters on the same database that calls change in the middle of its next read.
func (f *fixture) withConcurrentChange(change func()) (*dlq.Letters, *changeTracer) {
	f.t.Helper()
	config, err := pgxpool.ParseConfig(f.db.URL)
	require.NoError(f.t, err)
	i := &changeTracer{change: change}
	config.ConnConfig.Tracer = i
	pool, err := pgxpool.NewWithConfig(f.t.Context(), config)
	require.NoError(f.t, err)
	f.t.Cleanup(pool.Close)
	st, err := store.New(pool, f.db.Schema)
	require.NoError(f.t, err)
	return dlq.New(st), i
}

// A read must show the state before or after a concurrent change, never a mixture.
func TestReadsUseOneSnapshot(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	// An orphan (2) with two dead children, one of which failed before.
	setUp := func(t *testing.T) *fixture {
		t.Helper()
		f := newFixture(t)
		f.put(row{"id": 2, "root_id": 1, "parent_id": 1, "round": 1, "dead": 2})
		f.put(row{"id": 3, "root_id": 1, "parent_id": 2, "error": "the disk is full"})
		f.put(row{"id": 4, "root_id": 1, "parent_id": 2, "error": "the disk is full"})
		f.exec(`INSERT INTO coppice.job_errors (job_id, root_id, attempt, round, outcome, error)
			VALUES (3, 1, 1, 0, 'error', 'the disk is full')`)
		f.exec(`SELECT setval('coppice.job_ids', 1000)`)
		return f
	}
	children := dlq.Filter{ParentID: 2}
	for name, read := range map[string]func(*testing.T, *dlq.Letters){
		"get": func(t *testing.T, l *dlq.Letters) {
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
			// This moves all three out of their tree.
			"a retry": func(f *fixture) error {
				_, err := f.Retry(context.Background(), testActor(), dlq.Options{Detach: true}, 3)
				return err
			},
			"a delete": func(f *fixture) error {
				_, err := f.Delete(context.Background(), testActor(), 3, 4)
				return err
			},
		} {
			t.Run(name+", "+change, func(t *testing.T) {
				t.Parallel()
				f := setUp(t)
				changed := false
				letters, i := f.withConcurrentChange(func() {
					changed = true
					if err := do(f); err != nil {
						t.Error(err)
					}
				})
				read(t, letters)
				i.once.Do(i.change) // a read with one statement cannot be interrupted
				require.True(t, changed)
				require.NotEqual(t, []tree.ID{2, 3, 4}, f.matching(dlq.Filter{}))
			})
		}
	}
}
