package api_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
)

func TestStatusKeepsToTheCallersQueuesAndHidesErrors(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	f := serveFixture(t, k)
	require.False(t, decode[view.Status](f.get("/status")).NeedsAttention)

	k.Exec(`INSERT INTO coppice.dead_jobs (id, root_id, state, kind, queue, reason, fingerprint, error, args) VALUES
		(1, 1, 'dead', 'k', 'mail', 'fatal', 'a', 'refused', '{}'), (2, 2, 'dead', 'k', 'mail', 'fatal', 'a', 'refused', '{}'),
		(3, 3, 'dead', 'k', 'pay', 'fatal', 'b', 'card declined', '{}');
		INSERT INTO coppice.queues (name, hidden) VALUES ('pay', true)`)
	all := decode[view.Status](f.as(api.RoleViewer).get("/status"))
	require.True(t, all.NeedsAttention)
	require.EqualValues(t, 3, all.DeadLetters)
	require.Equal(t, []string{"refused", store.Hidden}, []string{all.Causes[0].Error, all.Causes[1].Error})

	require.EqualValues(t, 1, decode[view.Status](f.get("/status?queue=pay")).DeadLetters)
	limited := f.as(api.RoleViewer, "mail")
	require.Len(t, decode[view.Status](limited.get("/status")).Causes, 1)
	require.Equal(t, view.StatusCount{N: 2}, decode[view.Status](limited.get("/status")).DeathsPerMinute)
	limited.get("/status?queue=pay").requireProblem(http.StatusForbidden, "outside-queues")

	k.Exec(`INSERT INTO coppice.queues (name, dead_retention) VALUES ('mail', '1 day');
		UPDATE coppice.queues SET dead_retention = '1 day';
		INSERT INTO coppice.audit (action, queue, actor) VALUES ('dead_retention', 'mail', 'ann')`)
	problems := decode[view.Status](f.get("/status")).Problems
	require.Len(t, problems, 2)
	require.Equal(t, "ann", problems[0].Change.Actor)
	problems = decode[view.Status](limited.get("/status")).Problems
	require.Len(t, problems, 1)
	require.Nil(t, problems[0].Change, "the caller cannot read the audit log")
}
