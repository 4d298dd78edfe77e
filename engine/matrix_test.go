package engine_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// childOutcome is a way for a child to end, and its expected final state.
type childOutcome struct {
	name   string
	child  *tree.Node
	state  tree.State
	reason tree.Reason
}

// These are the ways in which endAs ends a handler.
const (
	endsWell = iota
	endsFatally
	endsFailing
	endsPanicking
	endsLate
	endsCancelling
)

func endAs(ctx context.Context, n int) (any, error) {
	switch n {
	case endsFatally:
		return nil, engine.Fatal(errors.New("no such file"))
	case endsFailing:
		return nil, errors.New("not yet")
	case endsPanicking:
		panic("out of range")
	case endsLate:
		<-ctx.Done()
		return nil, ctx.Err()
	case endsCancelling:
		return nil, engine.Cancel(errors.New("not needed"))
	}
	return n, nil
}

func ends() []childOutcome {
	once := tree.MaxAttempts(1)
	return []childOutcome{
		{"completed", tree.New(task{endsWell}), tree.Completed, ""},
		{"fatal", tree.New(task{endsFatally}), tree.Dead, tree.ReasonFatal},
		{"attempts exhausted", tree.New(task{endsFailing}, tree.MaxAttempts(2)), tree.Dead, tree.ReasonAttemptsSpent},
		{"timeout", tree.New(task{endsLate}, once, tree.Timeout(time.Millisecond)), tree.Dead, tree.ReasonAttemptsSpent},
		{"panic", tree.New(task{endsPanicking}, once), tree.Dead, tree.ReasonAttemptsSpent},
		{
			"too old", tree.New(task{endsFailing}, tree.MaxAge(time.Millisecond), tree.WithBackoff(tree.Backoff{Base: time.Hour})),
			tree.Dead, tree.ReasonAgeSpent,
		},
		{"cancelled by its handler", tree.New(task{endsCancelling}), tree.Cancelled, ""},
		{"cancelled by an operator", tree.New(task{}, tree.Queue("unserved")), tree.Cancelled, ""},
		{"past its deadline", tree.New(task{}, tree.Queue("unserved"), tree.Deadline(time.Millisecond)), tree.Cancelled, ""},
		{"lost", tree.New(task{}, tree.Queue("gone"), tree.OnLost(tree.LostDeadLetter)), tree.Dead, tree.ReasonLost},
		{"dead-lettered manually", tree.New(task{}, tree.Queue("unserved")), tree.Dead, tree.ReasonByHand},
		{"never sealed", tree.New(roll{}, tree.Key("open")).Add(), tree.Dead, tree.ReasonNeverSealed},
	}
}

// TestEveryChildOutcomeUnderEveryPolicyAndParentState is the table of docs/reference/trees.md, Dead children.
func TestEveryChildOutcomeUnderEveryPolicyAndParentState(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	policies := map[string]struct {
		options []tree.Option
		stops   tree.State // the state of a parent with one dead child of two; "": it is not stopped
	}{
		"wait":           {nil, tree.Waiting},
		"proceed":        {[]tree.Option{tree.OnDead(tree.Proceed)}, ""},
		"fail":           {[]tree.Option{tree.OnDead(tree.Fail)}, tree.Dead},
		"tolerate one":   {[]tree.Option{tree.OnDead(tree.Fail), tree.Tolerate(1)}, ""},
		"tolerate half":  {[]tree.Option{tree.TolerateRatio(0.5)}, ""},
		"tolerate less":  {[]tree.Option{tree.TolerateRatio(0.4)}, tree.Waiting},
		"tolerate fails": {[]tree.Option{tree.OnDead(tree.Fail), tree.TolerateRatio(0.3)}, tree.Dead},
	}
	parents := map[string]struct {
		options   []tree.Option
		sql       string
		otherwise tree.State // what a parent with nothing to wait for becomes
	}{
		"waiting":   {nil, `SELECT $1::bigint`, tree.Completed},
		"scheduled": {[]tree.Option{tree.Delay(time.Hour)}, `SELECT $1::bigint`, tree.Scheduled},
		"held":      {nil, `UPDATE coppice.jobs SET held = true WHERE id = $1 RETURNING id`, tree.Ready},
		"unsealed": {
			nil, `UPDATE coppice.jobs SET sealed = false, seal_by = now() + interval '1 hour' WHERE id = $1 RETURNING id`, tree.Waiting,
		},
	}
	for policyName, policy := range policies {
		for parentName, parent := range parents {
			stops := policy.stops
			if policyName == "tolerate fails" && parentName == "unsealed" {
				stops = "" // more children may come, and make it a smaller share
			}
			t.Run(fmt.Sprintf("%s, %s", policyName, parentName), func(t *testing.T) {
				t.Parallel()
				k := newFixture(t)
				k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) { return endAs(ctx, job.Args.N) })
				k.onRoll(func(context.Context, *engine.Job[roll], *engine.Children) (any, error) { return nil, nil })
				trees := map[string]engine.Receipt{}
				for _, e := range ends() {
					// The sibling ends before the child, so that its fate does not depend on the policy.
					root := tree.New(roll{}, append(append([]tree.Option{}, policy.options...), parent.options...)...)
					r := k.insert(root.Add(tree.New(task{endsWell}, tree.Priority(-1)), e.child))
					trees[e.name] = r
					one[int64](k, parent.sql, int64(r.ID))
				}
				k.endTheRest(trees)
				for _, e := range ends() {
					r := trees[e.name]
					child := k.await(r.IDs[2], e.state)
					require.Equal(t, e.reason, child.Reason, e.name)
					want := parent.otherwise
					if e.state == tree.Dead && stops != "" {
						want = stops
					}
					var row *store.JobRow
					k.eventually(func() bool {
						var err error
						row, err = k.Store().Job(t.Context(), r.ID)
						return err == nil && row.State == want && row.Pending == 0
					}, "%s: the parent is not %s", e.name, want)
					stalled := want == tree.Waiting && e.state == tree.Dead && stops == tree.Waiting
					require.Equal(t, stalled, row.StalledAt != nil, "%s: stalled", e.name)
					require.Equal(t, parentName == "held", row.Held, "%s: a hold stays", e.name)
					if want == tree.Dead {
						require.Equal(t, tree.ReasonFailFast, row.Reason, e.name)
					}
					require.Equal(t, 1, k.await(r.IDs[1], tree.Completed).Attempt, "%s: the sibling", e.name)
					require.Equal(t, 2, row.Completed+row.Dead+row.Cancelled, e.name)
				}
				if stops == "" {
					return
				}
				// A parent blocked by a dead child continues when that is deleted; one that died with it stays dead.
				r, want := trees["fatal"], parent.otherwise
				_, err := deadletter.DeleteDead(t.Context(), pgdb.Of(k.Store()), r.IDs[2:3], me())
				require.NoError(t, err)
				if stops == tree.Dead {
					want = tree.Dead
				}
				require.Equal(t, 1, k.await(r.ID, want).Removed, "the child is deleted")
			})
		}
	}
}

// endTheRest ends the children that no handler ends. It starts a worker for the others, lets the siblings end first,
// cancels jobs, lets a worker die, and runs a reaper for the overdue ones.
func (k *fixture) endTheRest(trees map[string]engine.Receipt) {
	k.t.Helper()
	ctx := k.t.Context()
	st := k.Store()
	k.exec(`UPDATE coppice.jobs SET held = true WHERE parent_id IS NOT NULL AND priority = 0`)
	open := trees["never sealed"].IDs[2]
	k.exec(`UPDATE coppice.jobs SET sealed = false, state = 'waiting', seal_by = now() - interval '1 second' WHERE id = $1`, int64(open))
	k.work(engine.WorkerConfig{Backoff: fast(), PollInterval: 20 * time.Millisecond})
	for _, r := range trees {
		k.await(r.IDs[1], tree.Completed)
	}
	k.exec(`UPDATE coppice.jobs SET held = false WHERE parent_id IS NOT NULL AND priority = 0`)
	_, err := k.Cancel(ctx, trees["cancelled by an operator"].IDs[2], engine.ScopeJob, me())
	require.NoError(k.t, err)
	_, err = st.DeadLetter(ctx, trees["dead-lettered manually"].IDs[2], engine.ScopeJob, me(), nil)
	require.NoError(k.t, err)
	dying, _, err := lease.Register(ctx, pgdb.Of(st),
		lease.WorkerInfo{Name: "dying", Host: "h", PID: 1, Queues: []string{"gone"}, Kinds: []string{"task"}, Lease: time.Hour})
	require.NoError(k.t, err)
	got, err := storetest.Claim(ctx, st, storetest.Request{Request: claim.Request{
		WorkerID: dying, Queue: "gone", Limit: 1, WorkKinds: []string{"task"},
	}})
	require.NoError(k.t, err)
	require.Len(k.t, got.Jobs, 1)
	_, err = claim.Begin(ctx, pgdb.Of(st), dying, []jobsql.Fence{got.Jobs[0].Fence})
	require.NoError(k.t, err)
	k.exec(`UPDATE coppice.workers SET expires_at = '-infinity' WHERE id = $1`, int64(dying))
	r, err := reaper.New(st, reaper.Config{})
	require.NoError(k.t, err)
	for range 2 { // the first pass creates work for the second
		require.NoError(k.t, r.Pass(ctx))
	}
}
