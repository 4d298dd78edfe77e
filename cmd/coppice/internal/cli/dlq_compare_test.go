package cli

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
)

// addCompared adds 100 dead and 100 completed jobs of the kind deploy. The SQL for their args, tags and worker may use n and dead.
func (f *fixture) addCompared(columns string) {
	const rows = `id, root_id, queue, kind, args, tags, worker_id) SELECT %s, id, id, 'q', 'deploy', %s
		FROM (SELECT n, 2 * n + dead::int AS id, dead FROM generate_series(1, 100) n, (SELECT %t AS dead) d) j`
	f.exec(`INSERT INTO {s}.dead_jobs (state, reason, ` + fmt.Sprintf(rows, `'dead', 'fatal'`, columns, true))
	f.exec(`INSERT INTO {s}.history (state, ` + fmt.Sprintf(rows, `'completed'`, columns, false))
}

func TestCompareShowsOnlyWhatDiffers(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addCompared(`json_strip_nulls(json_build_object('id', id, 'app', 'shop', 'shard', n % 3,
			'target', CASE WHEN dead THEN 'test' WHEN n % 2 = 0 THEN 'eu' ELSE 'us' END,
			'cents', CASE WHEN dead AND n <= 80 THEN to_json(n::text) ELSE to_json(n) END,
			'user', CASE WHEN NOT dead OR n > 70 THEN json_build_object('id', n) END,
			'items', json_build_array(json_build_object('a.b', CASE WHEN dead AND n <= 30 THEN 9007199254740993 ELSE n END)))),
		ARRAY['all', CASE WHEN dead THEN 'v2' ELSE 'v1' END], CASE WHEN dead THEN 7 ELSE 7 + n % 2 END`)
	require.Equal(t, `deploy: 100 dead letters compared with 100 completed jobs
  args.target is "test": 100% of dead, 0% of completed
    completed jobs have "eu" (50), "us" (50)
    --where 'args.target=test'
  tag v2: 100% of dead, 0% of completed
    completed jobs have v1 (100)
    --where 'tags=v2'
  args.cents is a string: 80% of dead, 0% of completed
    completed jobs have a number (100)
  no args.user: 70% of dead, 0% of completed
  worker 7: 100% of dead, 50% of completed
    completed jobs have 8 (50)
  args.items[].a.b is 9007199254740993: 30% of dead, 0% of completed
    --args '{"items":[{"a.b":9007199254740993}]}'
`, f.run("dlq", "compare").ok())
	narrowed := readJSON[dlqtype.Comparison](f.run("dlq", "compare", "--json", "--args", `{"items":[{"a.b":9007199254740993}]}`))
	require.Equal(t, 30, narrowed.Kinds[0].Dead)
	require.False(t, narrowed.Sampled)
	edit := f.run("dlq", "edit", "--where", "args.target=test", "--where", "tags=v2", "--set", "target=eu", "--dry-run")
	require.Contains(t, edit.ok(), "100 dead letters would be edited")
}

func TestCompareIsSilentAboutHiddenAndEncryptedData(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addCompared(`json_build_object('card', CASE WHEN dead THEN 'visa' ELSE 'amex' END), NULL, NULL`)
	f.exec(`UPDATE {s}.history SET queue = 'secret'`)
	require.Contains(t, f.run("dlq", "compare").ok(), "amex")
	limited, err := dlq.New(f.store).Compare(t.Context(), dlq.Filter{}, []string{"q"})
	require.NoError(t, err)
	require.Zero(t, limited.Kinds[0].Completed)

	f.run("queue", "hide", "secret").ok()
	require.Contains(t, f.run("dlq", "compare").ok(), "with 0 completed jobs\n  args.card is \"visa\": 100% of dead\n")
	f.exec(`UPDATE {s}.dead_jobs SET args = '["coppice.encrypted",1,"k1","AAAA"]'`)
	require.Contains(t, f.run("dlq", "compare").ok(), "the args of 100 are encrypted\n  nothing sets them apart")
	f.run("queue", "hide", "q").ok()
	require.Equal(t, dlqtype.Comparison{Kinds: []dlqtype.KindComparison{}, Hidden: 100}, readJSON[dlqtype.Comparison](f.run("dlq", "compare", "--json")))
}

func TestCompareFindsABaselineInALongHistory(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	f := fixtureOn(t, k.DB)
	f.addCompared(`json_build_object('dry', dead), NULL, NULL`)
	f.exec(`INSERT INTO {s}.history (id, root_id, state, queue, kind, args)
		SELECT n, n, 'completed', 'q', 'other', '{}' FROM generate_series(1000, 50000) n`)
	var got dlqtype.Comparison
	compare := func(ctx context.Context, s *store.Store) (err error) {
		got, err = dlq.New(s).Compare(ctx, dlq.Filter{}, nil)
		return err
	}
	before := k.WorkOf(compare)
	f.exec(`INSERT INTO {s}.history (id, root_id, state, queue, kind, args)
		SELECT n, n, 'completed', 'q', 'other', '{}' FROM generate_series(50001, 200000) n; ANALYZE {s}.history`)
	require.Less(t, k.WorkOf(compare).Rows, 1.2*before.Rows, "the work does not grow with the history")
	require.True(t, got.Sampled)
	require.Equal(t, 100, got.Kinds[0].Completed)
}
