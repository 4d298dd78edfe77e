package dlq_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestAJobThatDiedWaitingCanBeCompletedAfterItsDependencies(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	p := newPayments(t, engine.ClientConfig{})
	st := p.env.Client().Store()
	root := p.run(pay("").Add(pay("closed", tree.Key("x")), pay("closed", tree.Key("y")),
		pay("", tree.Key("a"), tree.After("x", "y")), pay("", tree.After("a"))))
	waiting := root + 3
	_, err := st.DeadLetter(t.Context(), waiting, store.ScopeJob, ann(), nil)
	require.NoError(t, err)
	for _, dependency := range []tree.ID{root + 1, root + 2} {
		require.Equal(t, []dlq.RefusedBecause{dlq.RefusedMustRun}, reasonsOf(p.complete(waiting).Refused))
		p.complete(dependency)
	}
	require.Equal(t, 1, p.complete(waiting).Changed)
	require.Equal(t, `cash cash cash paid"cash"`, enginetest.Result[string](t, p.finish(root)))
	stored, err := st.Job(t.Context(), waiting)
	require.NoError(t, err)
	require.Zero(t, stored.Round, "it was never a finalizer")
}
