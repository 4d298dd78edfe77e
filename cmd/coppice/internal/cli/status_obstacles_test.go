package cli

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestStatusSuggestsARerunOfAPeriodThatIsTooOldToContinue(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	f := fixtureOn(t, k.DB)
	_, err := schedule.ForStore(k.Store, nil).Create(t.Context(), schedule.Definition{
		Name: "p", Cron: "@daily", Params: []schedule.Param{{Name: "day", Date: "-1d"}},
		Document: json.RawMessage(`{"kind": "pipeline:p", "children": [{"kind": "task", "key": "load"}, {"kind": "task", "key": "mail"}]}`),
	}, storetest.Actor())
	require.NoError(t, err)
	f.schedule("trigger p --param day=2025-03-01").ok()
	worker := k.Worker()
	claimed, err := storetest.Claim(t.Context(), k, storetest.ClaimRequest(worker, "default", 1))
	require.NoError(t, err)
	k.MustSettle(worker, storetest.Completed(&claimed.Jobs[0]))
	f.run("tree", "cancel", claimed.Jobs[0].RootID.String(), "--yes").ok()
	require.Contains(t, f.run("status").ok(), "coppice schedule backfill p --period 2025-03-01\n")

	k.Exec(`DELETE FROM coppice.history`)
	const advice = "backfill p --period 2025-03-01 --rerun"
	require.Contains(t, f.run("status").ok(), `your choices: "coppice schedule `+advice+`"`)
	require.Contains(t, f.schedule(advice+" --dry-run").ok(), "would run 1 tick")
}

func TestStatusAndDoctorNameAnIdleTransactionThatBlocksAnother(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	f := fixtureOn(t, k.DB)
	createDated(t, k, "sales")
	f.schedule("trigger sales").ok()
	k.KillWithError(k.Worker(), "sales", "no data")
	const lock = `SELECT FROM coppice.dead_jobs FOR UPDATE`
	commit := k.Lock(lock)
	done := make(chan error, 1)
	go func() {
		_, err := k.DB.Pool.Exec(t.Context(), lock)
		done <- err
	}()
	k.WaitBlocked(1)
	require.Eventually(t, func() bool {
		return k.QueryInt(`SELECT count(*) FROM pg_stat_activity WHERE datname = current_database()
			AND state = 'idle in transaction' AND state_change < now() - interval '1 second'`) > 0
	}, storetest.Timeout, 100*time.Millisecond)
	for _, command := range []string{"status", "doctor"} {
		require.Contains(t, strings.Join(strings.Fields(f.run(command).ok()), " "), "idle in transaction) has been open", command)
	}

	commit()
	require.NoError(t, <-done)
	require.NotContains(t, f.run("status").ok(), "idle in transaction")
}
