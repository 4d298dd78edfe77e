package api_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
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
	require.Equal(t, &list[0].Dismissal, decode[view.Job](mail.get("/jobs/1")).Dismissal)
	require.Equal(t, 1, decode[view.Decision](mail.post("/dead-letters/undismiss", all)).Changed)
	require.Zero(t, decode[view.Decision](mail.post("/dead-letters/dismissed/delete", all)).Changed)
}

func TestAnActionWarnsOfAVariantThatNoDeadLetterHas(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.Exec(`INSERT INTO coppice.dead_jobs (id, root_id, state, queue, kind, args, reason, fingerprint, error)
		SELECT n, n, 'dead', 'q', 'k', '{}', 'fatal', 'f',
			'{"code":"refused","detail":"' || CASE WHEN n <= 3 THEN 'account_closed' ELSE 'bank_offline' END || '"}'
		FROM generate_series(1, 20) n`)
	variant := decode[view.DeadCauses](f.get("/dead-letters/causes")).Causes[0].Varies[0].Variants[1].ID
	warnings := func(id string) []string {
		return decode[view.Retry](f.post("/dead-letters/plan", object{"filter": object{"exclude_cause": id}})).FilterWarnings
	}
	require.Empty(t, warnings(variant))
	mistyped := variant[:len(variant)-3] + "000"
	require.Equal(t, []string{`no dead letter has the cause "` + mistyped + `"`}, warnings(mistyped))
}
