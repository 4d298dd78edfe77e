package enginetest_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/engine/pipeline"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

type digest struct{ Name string }

func (digest) Kind() string { return "digest" }

type digestRun struct{}

func (digestRun) Kind() string { return tree.GroupKind }

func TestATypedPipelineCanBeAStepWithNeeds(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	var ran []string
	stage := func(_ context.Context, job *engine.Job[digest], _ engine.None) (int, error) {
		ran = append(ran, job.Args.Name)
		return 0, nil
	}
	needs := tree.Needs(tree.Need{Schedule: "late"})
	reg := engine.NewRegistry()
	require.ErrorContains(t, pipeline.Then(pipeline.New[digest](), "sum", stage, needs).Register(reg), "only to a step of a schedule")
	p := pipeline.Then(pipeline.New[digest](), "sum", stage)
	p.MustRegister(reg)
	day := []schedule.Param{{Name: "day", Date: "-1d"}}
	env := enginetest.New(t, reg, enginetest.Config{
		SchedulesFrom: time.Date(2025, time.March, 1, 0, 0, 0, 0, time.UTC),
		Schedules: []schedule.Definition{
			{Name: "early", Cron: "0 1 * * *", Params: day, Job: tree.New(digestRun{}).Add(p.Node(digest{"early"}, needs))},
			{Name: "late", Cron: "0 3 * * *", Params: day, Job: p.Node(digest{"late"})},
		},
	})
	env.RunFor(t, 2*time.Hour)
	require.Empty(t, ran)
	env.Jobs(t).RequireOne(t, enginetest.Like(digest{"early"}, needs))
	env.Jobs(t).RequireNone(t, enginetest.Like(digest{"early"}, tree.Needs(tree.Need{Previous: true})))
	env.RunFor(t, 2*time.Hour)
	require.Equal(t, []string{"late", "early"}, ran)
}
