package schedule_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	rows "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/migrations"
)

func TestOlderProgramsLeaveNewerSchedulesAlone(t *testing.T) { //nolint:tparallel // the scenarios share one database
	testspeed.Slow(t)
	t.Parallel()
	needs := func(f *fixture) int64 { return column[int64](f, `SELECT needs_schema FROM coppice.schedules`)[0] }
	scenarios(t, map[string]func(*fixture){
		"only new settings need a new program": func(f *fixture) {
			f.create(schedule.Definition{Overlap: schedule.OverlapWait})
			require.NotZero(f.t, needs(f))
			f.redefineWith(func(def *schedule.Definition) { def.Overlap = schedule.OverlapSkip })
			require.Zero(f.t, needs(f))
			f.redefineWith(func(def *schedule.Definition) { def.Params = []schedule.Param{{Name: "hour", Time: "-1h"}} })
			require.NotZero(f.t, needs(f))
			f.at(f.on(1))
			require.Equal(f.t, []string{f.zero.Format("2006-01-02") + "T23:00:00Z"}, column[string](f, `SELECT args ->> 'hour' FROM coppice.jobs`))
		},
		"a schedule of a later release can only be paused and resumed": func(f *fixture) {
			f.create(schedule.Definition{})
			f.exec(`UPDATE coppice.schedules SET needs_schema = $1, backfill = '{"later": 1}'`, migrations.Latest()+1)
			f.travel(f.on(1))
			_, err := f.RunDue(f.t.Context())
			require.ErrorContains(f.t, err, "too old for schedule s")
			_, err = f.TriggerWith(f.t.Context(), "s", schedule.TriggerOptions{}, ann())
			require.ErrorContains(f.t, err, "too old for schedule s")
			require.Empty(f.t, f.insertedDays())
			require.Empty(f.t, f.get().Error)
			outdated, err := rows.ListOutdated(f.t.Context(), pgdb.Of(f.client.Store()))
			require.NoError(f.t, err)
			require.Len(f.t, outdated, 1)
			f.travel(f.on(2))
			require.Contains(f.t, f.status(), "its scheduler is too old")

			_, err = f.Pause(f.t.Context(), "s", ann())
			require.NoError(f.t, err)
			require.JSONEq(f.t, `{"later": 1, "paused": true}`, column[string](f, `SELECT backfill::text FROM coppice.schedules`)[0])
			_, err = f.Resume(f.t.Context(), "s", ann())
			require.NoError(f.t, err)
			require.Equal(f.t, migrations.Latest()+1, needs(f))
		},
	})
}
