package dlq_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/tree"
)

// charge fails the first time. Then its outcome is unknown, unless it has the name "refused".
type charge struct {
	Name     string
	IsEffect bool
}

func (charge) Kind() string { return "charge" }

// questions has a tree with three dead children, of which "a" and "b" are undecided. They are tagged with their names.
type questions struct {
	payments
	sent                map[string]int
	root, refused, a, b tree.ID
}

func newQuestions(t *testing.T, isEffect bool) questions {
	t.Helper()
	q := questions{sent: map[string]int{}}
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(ctx context.Context, job *engine.Job[charge]) (string, error) {
		send := func(context.Context) (string, error) {
			switch q.sent[job.Args.Name]++; {
			case q.sent[job.Args.Name] > 1:
				return "paid", nil
			case job.Args.Name == "refused":
				return "", engine.NotDone(engine.Fatal(errors.New("connection refused")))
			}
			return "", errors.New("connection reset")
		}
		if job.Args.IsEffect {
			return engine.Effect(ctx, engine.Once, "send", send)
		}
		return send(ctx)
	})
	env := enginetest.New(t, handlers, enginetest.Config{DatabaseURL: testdb.New(t).URL})
	t.Cleanup(func() { testcheck.AssertInvariants(t, env.Client().Store()) })
	q.payments = payments{dlq.New(env.Client().Store()), t, env}
	var children []*tree.Node
	for _, name := range []string{"refused", "a", "b"} {
		options := []tree.Option{tree.Tags(name)}
		if !isEffect {
			options = append(options, tree.Dedup(name), tree.OnceFor(time.Hour))
		}
		children = append(children, tree.New(charge{name, isEffect}, options...))
	}
	q.root = q.run(tree.NewGroup().Add(children...))
	q.refused, q.a, q.b = q.root+1, q.root+2, q.root+3
	return q
}

func (q questions) requireSent(refused, a, b int) {
	q.t.Helper()
	q.env.RunUntilBlocked(q.t)
	require.Equal(q.t, map[string]int{"refused": refused, "a": a, "b": b}, q.sent)
}

// forEachRetryByFilter runs a test for once-only jobs and for effects, with each way to retry by filter. retry returns the result's Err.
func forEachRetryByFilter(t *testing.T, test func(t *testing.T, q questions, retry func(dlq.Options, dlq.Filter) error)) {
	t.Helper()
	for name, c := range map[string]struct{ isEffect, inBulk bool }{
		"jobs": {}, "jobs in bulk": {inBulk: true}, "effects": {isEffect: true}, "effects in bulk": {true, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			q := newQuestions(t, c.isEffect)
			test(t, q, func(o dlq.Options, f dlq.Filter) error {
				if !c.inBulk {
					got, err := q.RetryMatching(t.Context(), ann(), o, f, nil)
					require.NoError(t, err)
					return got.Err()
				}
				b, err := q.Start(t.Context(), ann(), dlq.BulkSpec{Kind: dlq.BulkRetry, Filter: f, Options: o})
				require.NoError(t, err)
				b, err = q.Run(t.Context(), b.ID, nil)
				require.NoError(t, err)
				return b.Err()
			})
		})
	}
}

func allowUndecided() dlq.Options { return dlq.Options{Allow: tree.Allow{tree.FindingUndecided}} }

func TestABlindRetryLeavesUndecidedWorkAndFails(t *testing.T) {
	t.Parallel()
	forEachRetryByFilter(t, func(t *testing.T, q questions, retry func(dlq.Options, dlq.Filter) error) {
		t.Helper()
		var refused *dlq.RefusedError
		require.ErrorAs(t, retry(dlq.Options{}, dlq.Filter{All: true}), &refused)
		require.ElementsMatch(t, []dlq.Refusal{
			{ID: q.a, Because: dlq.RefusedUndecided, Ancestor: q.a}, {ID: q.b, Because: dlq.RefusedUndecided, Ancestor: q.b},
		}, refused.Refused)
		q.requireSent(2, 1, 1)

		require.NoError(t, retry(allowUndecided(), dlq.Filter{All: true}))
		q.requireSent(2, 2, 2)
		require.Equal(t, tree.Completed, q.finish(q.root).State)
		require.NoError(t, retry(dlq.Options{}, dlq.Filter{All: true}), "an empty selection is no failure")
	})
}

func TestAllowAnswersOnlyForTheMatchesOfTheFilter(t *testing.T) {
	t.Parallel()
	forEachRetryByFilter(t, func(t *testing.T, q questions, retry func(dlq.Options, dlq.Filter) error) {
		t.Helper()
		require.NoError(t, retry(allowUndecided(), dlq.Filter{Tags: []string{"a"}}))
		q.requireSent(2, 2, 1)
		var allowed string
		require.NoError(t, q.env.Client().Store().Pool().QueryRow(t.Context(),
			`SELECT detail->>'allow' FROM `+q.env.Client().Store().Schema()+`.audit WHERE action = 'restore'`).Scan(&allowed))
		require.JSONEq(t, `["undecided"]`, allowed)

		done := q.checked(q.Complete(t.Context(), ann(), dlq.Decision{Filter: dlq.Filter{Tags: []string{"b"}}}, []byte(`"paid"`)))
		require.Equal(t, [2]int{1, 0}, [2]int{done.Undecided, done.LeftUndecided})
		q.requireSent(2, 2, 1)
		require.Equal(t, tree.Completed, q.finish(q.root).State)
	})
}

func TestAPlanSuggestsAllowOnlyWhereItWorks(t *testing.T) {
	t.Parallel()
	q := newQuestions(t, false)
	q.retry(dlq.Options{}, q.refused)
	q.requireSent(2, 1, 1)
	options := func(p *dlq.Plan) []string {
		for _, f := range p.Findings() {
			if f.Code == deadletter.FindingRefused {
				return f.Remedy.Options
			}
		}
		t.Fatal("nothing is refused")
		return nil
	}
	plan, _, err := q.PlanMatching(t.Context(), dlq.Options{}, dlq.Filter{All: true})
	require.NoError(t, err)
	require.Equal(t, []string{"allow undecided"}, options(plan))

	stopped := q.run(tree.New(charge{Name: "parent"}, tree.OnDead(tree.Fail)).Add(tree.New(charge{"c", true})))
	plan, err = q.Plan(t.Context(), dlq.Options{}, stopped)
	require.NoError(t, err)
	require.Empty(t, options(plan), "it would not answer for the child")
}
