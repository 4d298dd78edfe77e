package warehousebench

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/testutil/testrelease"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// copyNightSQL copies the records of the runs with ticks from $1 on to the days $2, which count from theirs. A copy's IDs are offset by
// a million for each day. Pipelines that did not run the night before are not daily, and are left out.
const copyNightSQL = `WITH days AS (
		SELECT shift * interval '24 hours' AS later, n * 1000000 AS ids FROM unnest($2::integer[]) WITH ORDINALITY AS u(shift, n)
	), runs AS (
		SELECT * FROM coppice.period_runs WHERE tick >= $1 AND schedule IN (SELECT schedule FROM coppice.period_runs WHERE tick < $1)
	), copied_runs AS (
		INSERT INTO coppice.period_runs (root_id, schedule, tick, starts_at, position, kind, value, cause, state, started_at, ended_at, due_at, has_needs)
		SELECT root_id + ids, schedule, tick + later, starts_at + later, position, kind, ` + laterValue + `, cause, state, started_at, ended_at, NULL, has_needs
		FROM days, runs ORDER BY 1 RETURNING *
	), periods AS (
		INSERT INTO coppice.periods (schedule, starts_at, position, kind, value, tick, state, root_id, expected)
		SELECT schedule, starts_at, position, kind, value, tick, state, root_id, true FROM copied_runs
	), steps AS (
		INSERT INTO coppice.period_steps (root_id, job_id, name, state, started_at, ended_at, has_result, dependencies, ran_in)
		SELECT root_id + ids, job_id + ids, name, state, started_at, ended_at, has_result, dependencies, root_id + ids
		FROM days, coppice.period_steps WHERE root_id IN (SELECT root_id FROM runs) ORDER BY 1, 2
	), needing AS (
		SELECT * FROM coppice.need_steps WHERE root_id IN (SELECT root_id FROM runs)
	), copied_needing AS (
		INSERT INTO coppice.need_steps (job_id, root_id, name, declared, released_at, resolved)
		SELECT job_id + ids, root_id + ids, name, declared, released_at, resolved FROM days, needing ORDER BY 1
	) INSERT INTO coppice.need_edges (job_id, number, need, own, upstream, step, kind, starts_at, position, value, tick, used_root, used_at)
	SELECT job_id + ids, number, need, own, upstream, step, kind, starts_at + later, position, ` + laterValue + `, tick + later, used_root + ids, now()
	FROM days, coppice.need_edges WHERE job_id IN (SELECT job_id FROM needing) ORDER BY 1`

const laterValue = `to_char((starts_at + later) AT TIME ZONE 'UTC', 'YYYY-MM-DD') || substr(value, 11)`

// Running 400 nights would take hours. So two run, and the records of the second are copied to the other days.
func TestStatusAMonthAfterAWrongDay(t *testing.T) {
	testspeed.Long(t)
	s := newSite(t, testrelease.CommandToMeasure(t), newGraph(t, 2, 1), noOp)
	s.startWorkers(slotFlags()...)
	s.runNights()
	const since = 30
	var shifts []int32
	for shift := since + 1 - sized[int32](400, 40); shift <= since; shift++ {
		if shift != 0 && shift != -1 {
			shifts = append(shifts, shift)
		}
	}
	_, err := s.store.Pool().Exec(t.Context(), copyNightSQL, s.start.Add(day), shifts)
	require.NoError(t, err)
	for _, statement := range []string{`SELECT setval('coppice.job_ids', 1000000000)`, `VACUUM ANALYZE`} {
		_, err = s.store.Pool().Exec(t.Context(), statement)
		require.NoError(t, err)
	}
	s.beginNight(1 + since)
	report := func(when string) {
		t.Logf("%s: status %.2f s, schedule list %.2f s, the console's calendar %.2f s and needs %.2f s", when,
			s.medianSeconds("status"), s.medianSeconds("schedule", "list"), s.medianResponse("/calendar"), s.medianResponse("/needs"))
	}
	report(fmt.Sprint(s.number(`SELECT count(*) FROM coppice.period_steps`), " steps on record"))

	s.run(append(s.rerunOf(s.source()[1]), "--yes")...)
	s.awaitRest()
	status, _ := s.run("status")
	outdated := regexp.MustCompile(`has outdated [^;]*`).FindAllString(strings.Join(strings.Fields(status), " "), -1)
	require.Len(t, outdated, 1, status)
	report("a rerun " + outdated[0])
}

// medianSeconds times five runs of a command, including the start of its process.
func (s *site) medianSeconds(args ...string) float64 {
	s.t.Helper()
	return medianOfFive(func() { s.run(args...) })
}

// medianResponse times five requests to the API.
func (s *site) medianResponse(path string) float64 {
	s.t.Helper()
	handler, err := api.New(api.Config{
		Store: s.store, Context: s.t.Context(),
		Authenticator: api.AuthenticatorFunc(func(*http.Request) (api.Identity, error) {
			return api.Identity{Actor: "bench", Role: api.RoleViewer}, nil
		}),
	})
	require.NoError(s.t, err)
	return medianOfFive(func() {
		response := httptest.NewRecorder()
		handler.ServeHTTP(response, httptest.NewRequestWithContext(s.t.Context(), http.MethodGet, "/api/v1"+path, nil))
		require.Equal(s.t, http.StatusOK, response.Code, response.Body)
	})
}

func medianOfFive(do func()) (seconds float64) {
	times := make([]time.Duration, 5)
	for i := range times {
		began := time.Now()
		do()
		times[i] = time.Since(began)
	}
	slices.Sort(times)
	return times[len(times)/2].Seconds()
}
