package treedoc

import (
	"encoding/json"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/tree"
)

// When tree.Spec gets a field, set it here and in fromSpec, or schedules will refuse jobs that use it.
func TestEveryOptionSurvivesADocument(t *testing.T) {
	t.Parallel()
	args := rawArgs{"k", json.RawMessage(`{"n":12345678901234567890}`)}
	plan, err := tree.NewPlan(tree.New(args,
		tree.Queue("q"), tree.Priority(-1), tree.Delay(1500*time.Microsecond), tree.MaxAttempts(3), tree.Timeout(tree.NoTimeout),
		tree.MaxAge(400*time.Hour), tree.WithBackoff(tree.Backoff{Base: time.Minute, Jitter: 0.5}), tree.Tags("a"), tree.Meta("k", "v"),
		tree.KeepFor(0), tree.OnDead(tree.Fail), tree.Tolerate(1), tree.TolerateRatio(0.1), tree.OnLost(tree.LostDeadLetter),
		tree.Deadline(90*time.Minute), tree.Open(0), tree.MaxRunning(2),
	).Add(
		tree.New(args, tree.Key("c"), tree.DedupByArgs(), tree.DedupFor(time.Hour), tree.OnDuplicate(tree.Skip), tree.Group("g"), tree.Limit("l")),
		tree.New(args, tree.Timeout(time.Second), tree.At(time.Date(2099, 1, 2, 3, 4, 5, 6000, time.FixedZone("", 3600)))).Add(),
		tree.New(args, tree.Once()),
		tree.New(args, tree.Dedup("o"), tree.OnceFor(time.Hour)),
		tree.WaitFor("event", time.Minute, tree.Prompt("Now?"), tree.SkipOnTimeout()),
	))
	require.NoError(t, err)
	for f := range reflect.TypeFor[tree.Spec]().Fields() {
		isSet := func(s tree.Spec) bool { return !reflect.ValueOf(s).FieldByIndex(f.Index).IsZero() }
		require.True(t, !f.IsExported() || f.Name == "Root" || slices.ContainsFunc(plan.Specs, isSet), "no job sets %s", f.Name)
	}
	job, err := FromPlan(plan)
	require.NoError(t, err)
	text, err := json.Marshal(job)
	require.NoError(t, err)
	job, err = Parse(text)
	require.NoError(t, err)
	again, err := job.Plan()
	require.NoError(t, err)
	require.True(t, again.Specs[2].DueAt.Equal(plan.Specs[2].DueAt))
	again.Specs[2].DueAt = plan.Specs[2].DueAt
	require.Equal(t, plan, again)
}
