package schedule_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestChangesToAScheduleLoseNoPeriod(t *testing.T) { //nolint:tparallel // the scenarios share one database
	testspeed.Slow(t)
	t.Parallel()
	scenarios(t, map[string]func(*fixture){
		"a queued tick keeps its day in another zone": func(f *fixture) {
			def := atFour()
			def.Overlap = schedule.OverlapQueue
			f.define(def)
			f.at(march(1, 4))
			first := f.get().Last.JobID
			f.at(march(2, 4))
			f.alter(func(def *schedule.Definition) { def.Zone = "-07:00" })
			f.alter(func(def *schedule.Definition) { def.Zone = "-08:00" })
			f.kill(first)
			f.at(march(2, 5))
			f.requireRecords("1 dead!", "2 running")
			require.Equal(f.t, []string{"2099-03-02"}, column[string](f, `SELECT args ->> 'day' FROM coppice.jobs WHERE parent_id IS NULL`))
		},
		"a paused day is missing if its second tick is missed": func(f *fixture) {
			f.define(atFour())
			f.succeeds(f.Pause(f.t.Context(), "s", ann()))
			f.travel(march(1, 5))
			f.succeeds(f.Resume(f.t.Context(), "s", ann()))
			f.alter(func(def *schedule.Definition) { def.Cron = "0 8 * * *" })
			f.at(march(2, 8))
			f.requireRecords("1 missed!", "2 running")
		},
		"a pause does not hide an outage": func(f *fixture) {
			f.define(atFour())
			f.travel(march(2, 9))
			f.succeeds(f.Pause(f.t.Context(), "s", ann()))
			f.requireRecords("1 missed!", "2 missed!")
		},
	})
}
