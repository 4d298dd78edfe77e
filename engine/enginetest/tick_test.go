package enginetest_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestEveryJobOfAScheduledRunHasItsTickAndZone(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	r := &reruns{t: t, registry: engine.NewRegistry(), by: engine.By{Actor: "ada"}, fails: "leaf"}
	var ran []string
	engine.MustWork(r.registry, func(ctx context.Context, job *engine.Job[stamped]) (string, error) {
		// Other languages have only the job's own metadata, whereas TickOf could ask the root.
		own := new(view.TickReader).Read(job.Meta())
		tick, err := schedule.TickOf(ctx, job.JobInfo)
		if err != nil || own == nil || own.Zone != "Europe/Berlin" || tick.Time.Format(time.RFC3339) != "2025-06-30T22:00:00Z" ||
			tick.Local().Format(time.RFC3339) != "2025-07-01T00:00:00+02:00" {
			t.Errorf("%s has the ticks %v and %v: %v", job.Args.Name, own, tick, err)
		}
		ran = append(ran, job.Args.Name)
		switch job.Args.Name {
		case "fan":
			return "", engine.FanOut(tree.NewGroup().Add(stamp("deeper")))
		case "deeper":
			return "", engine.FanOut(stamp("leaf"))
		case "undo":
			return "", engine.FanOut(stamp("refund"))
		case r.fails:
			return "", engine.Fatal(errDown)
		}
		return "", nil
	})
	engine.MustFinalize(r.registry, r.finalize)
	run := stamps(stamp("fan"), tree.NewGroup(tree.Open(time.Hour))).With(tree.UndoOnFailure(tree.New(stamped{"undo"})))
	r.Env = enginetest.New(t, r.registry, enginetest.Config{
		Schedules:     []schedule.Definition{{Name: "monthly", Cron: "@monthly", Zone: "Europe/Berlin", Job: run}},
		SchedulesFrom: time.Date(2025, time.June, 30, 21, 59, 0, 0, time.UTC),
	})
	r.store = r.Client().Store()
	requireRan := func(names ...string) {
		t.Helper()
		ran = nil
		r.RunFor(t, time.Minute)
		require.ElementsMatch(t, names, ran)
	}
	r.Advance(t, 2*time.Minute)
	monthly, err := r.Scheduler().Get(t.Context(), "monthly")
	require.NoError(t, err)
	root := monthly.Last.JobID
	open := r.Tree(t, root).Children[1].ID
	_, err = r.Client().AddChildren(t.Context(), open, stamp("added"), stamp("replaced").With(tree.Dedup("key")))
	require.NoError(t, err)
	require.NoError(t, r.Client().Seal(t.Context(), open))
	r.Insert(t, tree.New(stamped{"replacement"}, tree.Dedup("key"), tree.OnDuplicate(tree.Replace)))
	requireRan("added", "replacement", "fan", "deeper", "leaf", "undo", "refund")

	r.fails = ""
	_, err = dlq.New(r.store).Retry(t.Context(), r.by, dlq.Options{AllowUndone: true}, root)
	require.NoError(t, err)
	requireRan("leaf")
	r.rerun(root, "")
	requireRan("added", "replacement", "fan", "deeper", "leaf")
}
