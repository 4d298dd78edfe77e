package api_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/view"
)

func TestALimitedCallerReachesOnlyTheDismissalsOfItsQueues(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.Exec(`INSERT INTO coppice.dead_jobs (id, root_id, state, queue, kind, args, reason)
		VALUES (1, 1, 'dead', 'mail', 'k', '{}', 'fatal'), (2, 2, 'dead', 'payroll', 'k', '{}', 'fatal')`)
	all := object{"filter": object{"all": true}, "reason": "gone"}
	require.Equal(t, 2, decode[view.Decision](f.post("/dead-letters/dismiss", all)).Changed)

	mail := f.as(api.RoleOperator, "mail")
	list := decode[view.DismissedLetters](mail.get("/dead-letters/dismissed")).Letters
	require.Len(t, list, 1)
	require.Equal(t, "gone", list[0].Dismissal.Reason)
	require.Equal(t, 1, decode[view.Decision](mail.post("/dead-letters/undismiss", all)).Changed)
	require.Zero(t, decode[view.Decision](mail.post("/dead-letters/dismissed/delete", all)).Changed)
}
