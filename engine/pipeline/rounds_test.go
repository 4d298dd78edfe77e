package pipeline_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/pipeline"
	"github.com/coppicehq/coppice/tree"
)

// rounds returns the round in which each step of a finished run was inserted.
func (k *fixture) rounds(id tree.ID) (rounds []int) {
	k.t.Helper()
	require.NoError(k.t, k.db.Pool.QueryRow(k.ctx,
		`SELECT array_agg(coalesce(parent_round, 1) ORDER BY id) FROM coppice.history WHERE parent_id = $1`, id).Scan(&rounds))
	return rounds
}

func TestStagesAreInsertedTogetherWhereThatChangesNothing(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	again := pipeline.Stream(k.total(), "again", func(_ context.Context, _ *job, n int, emit func(string, string) error) error {
		return emit("only", "a b c"[:2*n-1])
	})
	total := pipeline.Merge(pipeline.Each(again, "recount", countWords), "total", sum)
	p := pipeline.Then(total, "publish", publish, tree.Deadline(time.Hour))
	k.work(registered(p))
	run := func(options ...tree.Option) []int {
		id := k.insert(p.Node(Report{"a\nb"}, options...))
		requireOutput(k, p, id, "2 words")
		return k.rounds(id)
	}
	require.Equal(t, []int{1, 1, 1, 2}, run())
	require.Equal(t, []int{1, 2, 3, 4}, run(tree.Tolerate(1)))
}

func TestARunRecordsItsProgressWithItsFanOuts(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	// The constraint refuses a checkpoint that is written before the fan-out.
	_, err := k.db.Pool.Exec(k.ctx, `ALTER TABLE coppice.jobs ADD CHECK (round > 0 OR checkpoint IS NULL)`)
	require.NoError(t, err)
	p := pipeline.Then(k.total(), "publish", publish, tree.Deadline(time.Hour))
	k.work(registered(p))
	id := k.insert(p.Node(Report{"a"}, tree.MaxAttempts(1)))
	requireOutput(k, p, id, "1 words")
	var progress float64
	var last, ofRound string
	require.NoError(t, k.db.Pool.QueryRow(k.ctx,
		`SELECT progress, checkpoint::text, round_checkpoint::text FROM coppice.history WHERE id = $1`, id).Scan(&progress, &last, &ofRound))
	require.InDelta(t, 2.0/3, progress, 0.001)
	require.Contains(t, last, "then publish")
	require.Equal(t, last, ofRound)
}

func TestAStageAfterASkippedOneGetsTheZeroValue(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	skipped := pipeline.Then(k.total(), "check", func(context.Context, *job, int) (int, error) { return 0, engine.Skip("not today") })
	p := pipeline.Then(skipped, "publish", publish)
	k.work(registered(p))
	requireOutput(k, p, k.insert(p.Node(Report{"a"})), "0 words")
}
