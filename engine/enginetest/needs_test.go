package enginetest_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestNeedsAreMetOrTimeOutAsTimePasses(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	var ran []string
	reg := withTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		ran = append(ran, job.Meta()["coppice.schedule"])
		_, err := job.Inputs(ctx)
		return nil, err
	})
	daily := func(name, hour, needs string) schedule.Definition {
		return schedule.Definition{
			Name: name, Cron: "0 " + hour + " * * *", Params: []schedule.Param{{Name: "day", Date: "-1d"}},
			Document: []byte(`{"kind": "coppice.group", "children": [{"kind": "task", "needs": [` + needs + `]}]}`),
		}
	}
	env := enginetest.New(t, reg, enginetest.Config{
		Schedules: []schedule.Definition{
			daily("orders", "6", ""), daily("report", "4", `{"schedule": "orders"}`), daily("hasty", "4", `{"schedule": "orders", "timeout": "1h"}`),
		},
		SchedulesFrom: time.Date(2025, time.March, 1, 0, 0, 0, 0, time.UTC),
	})
	env.Advance(t, 7*time.Hour)
	env.RunUntilBlocked(t)
	require.Equal(t, []string{"orders", "report"}, ran)
	var text, fingerprint string
	require.NoError(t, env.Pool().QueryRow(t.Context(),
		`SELECT error, fingerprint FROM `+env.Client().Store().Schema()+`.dead_jobs`).Scan(&text, &fingerprint))
	require.Contains(t, text, "orders for 2025-02-28")
	require.Equal(t, tree.Fingerprint(text), fingerprint)
}
