package summary_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/inspect/summary"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

const (
	singleJob = `{"kind": "task", "queue": "q"}`
	oneStep   = `{"kind": "task", "queue": "q", "children": [{"kind": "task", "queue": "q", "key": "load"}]}`
	twoRows   = `{"kind": "task", "queue": "q", "children": [
		{"kind": "task", "queue": "q", "key": "load", "children": [` + singleJob + `, ` + singleJob + `]}]}`
)

// startNightly creates a schedule, and starts its run for 2025-06-01.
func startNightly(t *testing.T, k *storetest.Fixture, name, job string) {
	t.Helper()
	s := schedule.ForStore(k.Store, nil)
	def := schedule.Definition{Name: name, Cron: "@daily", Params: []schedule.Param{{Name: "day", Date: "0d"}}, Document: json.RawMessage(job)}
	_, err := s.Create(t.Context(), def, storetest.Actor())
	require.NoError(t, err)
	_, err = s.TriggerWith(t.Context(), name, schedule.TriggerOptions{Params: map[string]string{"day": "2025-06-01"}}, storetest.Actor())
	require.NoError(t, err)
}

// addNightsSQL gives the schedules that are like $1 an expired run for each duration in $2, in minutes, back from the day $3.
const addNightsSQL = `WITH p AS (
	INSERT INTO coppice.periods (schedule, kind, starts_at, position, value, tick, state, root_id, expected, changed_at)
	SELECT name, 'date', day AT TIME ZONE 'UTC', 0, day::date, day, 'completed', nextval('coppice.job_ids'), true, day + minutes * interval '1 minute'
	FROM coppice.schedules, unnest($2::integer[]) WITH ORDINALITY u(minutes, n), LATERAL (SELECT $3::text::date - n * interval '1 day' AS day) d
	WHERE name LIKE $1 RETURNING *
), r AS (
	INSERT INTO coppice.period_runs (root_id, schedule, kind, starts_at, position, value, tick, state, cause, started_at, ended_at)
	SELECT root_id, schedule, kind, starts_at, 0, value, tick, state, 'tick', tick, changed_at FROM p
) INSERT INTO coppice.period_steps (root_id, job_id, name, state, started_at, ended_at)
SELECT root_id, nextval('coppice.job_ids'), 'load', state, tick, changed_at FROM p`

func TestStatusNamesStepsThatRunFarLongerThanUsual(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	for name, c := range map[string]struct {
		job     string
		earlier []int32
		running int
	}{
		"hung": {oneStep, []int32{9, 10, 11}, 120}, "single": {singleJob, []int32{9, 10, 11}, 120}, "rows": {twoRows, []int32{9, 10, 11}, 120},
		"hung-before": {oneStep, []int32{10, 600, 10, 10, 10, 10, 10, 10, 10, 10}, 120},
		"new":         {oneStep, []int32{1, 1}, 120}, "short": {oneStep, []int32{0, 0, 0}, 4}, "late": {oneStep, []int32{60, 60, 60}, 120},
		"weekly": {oneStep, []int32{5, 5, 5, 5, 5, 5, 100}, 120},
	} {
		startNightly(t, k, name, c.job)
		k.Exec(addNightsSQL, name, c.earlier, "2025-06-01")
		claim := k.MustClaim(w, "q", 2)[0]
		k.Exec(`UPDATE coppice.jobs SET started_at = now() - $2::integer * interval '1 minute' WHERE id = $1`, claim.ID, c.running)
		if c.job == twoRows { // the other row has only just started
			k.MustSettle(w, storetest.Completed(&claim))
		}
	}
	s := read(t, k.Store, summary.MaxRows, "q")
	var slow []string
	for _, p := range s.Problems {
		slow = append(slow, p.Schedule)
	}
	require.Equal(t, []string{"hung", "hung-before", "rows", "single"}, slow)
	assert.Regexp(t, `^step load of schedule hung \(2025-06-01\) has run for 2h\S*, and usually takes 10m$`, s.Problems[0].Text)
	assert.False(t, s.NeedsAttention())
	assert.Empty(t, read(t, k.Store, summary.MaxRows, "other").Problems)
}

func TestStatusAndListCostNoMoreAsPeriodsAccumulate(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.NewWithoutAutovacuum(t)
	sent := func() []storetest.Statement {
		st, recorder := k.WithRecorder()
		read(t, st, summary.MaxRows)
		_, _, err := schedule.ForStore(st, nil).List(t.Context(), schedule.ListOptions{})
		require.NoError(t, err)
		return slices.DeleteFunc(recorder.Sent, func(s storetest.Statement) bool { return s.Settings() == "" && !strings.Contains(s.SQL, ".period") })
	}
	start := func(name string) {
		startNightly(t, k, name, oneStep)
		k.MustClaim(k.Worker(), "q", 1)
		k.Exec(`UPDATE coppice.jobs SET started_at = now() - interval '1 hour' WHERE state = 'running'`)
		k.Exec(addNightsSQL, name, make([]int32, 200), "2025-06-01")
	}
	start("a")
	statements := len(sent())
	start("b")
	start("c")
	assert.Len(t, sent(), statements)
	small := k.PagesOf(sent())
	k.Exec(addNightsSQL, "%", make([]int32, 3000), "2024-01-01")
	for range 2 {
		for statement, n := range k.PagesOf(sent()) {
			assert.LessOrEqual(t, n, small[statement]*3/2+5, statement) // an index may gain a level
		}
		k.Exec(`ANALYZE coppice.periods, coppice.period_runs, coppice.period_steps`)
	}
}
