package pipeline_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine/pipeline"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func TestItemsFollowARunThatWasMovedBeforeTheyExisted(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	by := store.By{Actor: "test"}
	count := func(_ context.Context, j *job, _ string) (int, error) {
		return 1, k.call(fmt.Sprint(j.Queue, " ", j.Priority))
	}
	emit := func(_ context.Context, _ *job, lines []string, emit func(string, string) error) error {
		return emit("0", lines[0])
	}
	lines := pipeline.Then(pipeline.New[Report](), "list", counted(k, "list", listLines))
	for _, p := range []*pipeline.Pipeline[Report, int]{
		pipeline.Merge(pipeline.Each(lines, "count", count), "sum", sum),
		pipeline.Merge(pipeline.Each(pipeline.Stream(lines, "emit", emit), "count", count), "sum", sum),
	} {
		k.setBroken("list")
		stop := k.work(registered(p))
		id := k.insert(p.Node(Report{"a"}))
		list, _ := k.dead(id, "report.list")
		err := dlq.New(k.Store()).Edit(k.ctx, by, list, dlq.Edit{Patch: []byte(`{"Text":"b"}`)})
		require.ErrorContains(t, err, ".args.Text", "the stage would not read that field")

		to := storetype.MoveTarget{Queue: "cpu"}
		plan, err := bulk.CountJobBulk(k.ctx, pgdb.Of(k.Store()), bulk.JobBulkSpec{Kind: store.BulkMove, Scope: store.ScopeTree, IDs: []tree.ID{id}, To: to})
		require.NoError(t, err)
		require.EqualValues(t, 1, plan.Pipelines)
		_, err = k.Store().Move(k.ctx, id, store.ScopeTree, to, by)
		require.NoError(t, err)
		_, err = k.Store().SetPriority(k.ctx, id, store.ScopeTree, 3, by)
		require.NoError(t, err)
		k.setBroken()
		k.retry(list)
		requireOutput(k, p, id, 1)
		require.Equal(t, map[string]int{"list": 2, "cpu 3": 1}, k.takeCalls())
		stop()
	}
}
