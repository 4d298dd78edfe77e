package api_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

func TestARetryByFilterDecidesOnlyIfItIsAllowedTo(t *testing.T) {
	t.Parallel()
	f := newFixture(t).as(api.RoleOperator)
	ids := f.InsertDead(f.Worker(), 2)
	f.Exec(`UPDATE coppice.dead_jobs SET effect = 'charge', reason = 'effect_in_flight' WHERE id = $1`, int64(ids[0]))
	f.Exec(storetest.RecountDeadSQL)
	shortfall := func(body object) string {
		id := f.retry(body).Bulk.ID
		f.RunBulk(id)
		return decode[view.Bulk](f.get(fmt.Sprint("/bulks/", id))).Shortfall
	}
	all := object{"all": true}
	require.Contains(t, f.retry(object{"filter": all, "dry_run": true}).Shortfall, "(undecided)")
	require.Equal(t, "it refused 1 of its entries (undecided)", shortfall(object{"filter": all}))
	require.Equal(t, []tree.State{tree.Dead, tree.Ready}, f.States(ids...))

	require.Equal(t, 1, f.retry(object{"filter": all, "allow": []string{"undecided"}, "dry_run": true}).InFlight)
	require.Empty(t, shortfall(object{"filter": all, "allow": []string{"undecided"}}))
	f.RequireState(tree.Ready, ids...)
	f.post("/dead-letters/retry", object{"filter": all, "allow": []string{"everything"}}).requireProblem(422, "invalid-request")
}
