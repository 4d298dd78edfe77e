package standing

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/tree"
)

func TestMain(m *testing.M) { testdb.Main(m) }

// plainRunSQL records the run $1, in a period of its own. Its steps are not stored in the order of their jobs.
const plainRunSQL = `WITH run AS (INSERT INTO coppice.period_runs (root_id, tick, schedule, cause, state, kind, starts_at, position, value)
		VALUES ($1::bigint, now(), 'report', 'tick', 'completed', 'day', '2026-01-01Z'::timestamptz + $1::bigint * interval '1 day', 0, $1::bigint::text))
	INSERT INTO coppice.period_steps (root_id, job_id, name, state, started_at, ended_at, ran_in, dependencies, conditions)
	SELECT $1::bigint, $1::bigint + n, name, 'completed', now(), now(), $1::bigint, dependencies, conditions::text[]
	FROM (VALUES (3, 'mail', '["sum","load"]', '{check}'), (1, 'load', NULL, NULL), (2, 'sum', '["load"]', NULL), (4, 'a "b", \c', '[]', NULL))
		AS s(n, name, dependencies, conditions)`

func TestPlainRunsAgreeWithStandingSteps(t *testing.T) {
	t.Parallel()
	pool := testdb.New(t).Pool
	db, err := pgdb.New(pool, testdb.Schema)
	require.NoError(t, err)
	setRun := func(set string) string { return `UPDATE coppice.period_runs SET ` + set + ` WHERE root_id = $1` }
	setMail := func(set string) string {
		return `UPDATE coppice.period_steps SET ` + set + ` WHERE root_id = $1 AND name = 'mail'`
	}
	tests := []struct {
		name, change string
		plain        bool
	}{
		{"as recorded", setRun(`state = state`), true},
		{"the same steps in another period", setRun(`state = state`), true},
		{"without a period", setRun(`kind = NULL, starts_at = NULL, position = NULL, value = NULL`), true},
		{"other inputs", setMail(`dependencies = '["sum"]'`), true},
		{"a gap between its jobs", setMail(`job_id = job_id + 5`), true},
		{"a shared name", setMail(`name = 'sum'`), true},
		{"a reused step", setMail(`reused = true`), true},
		{"undone", setRun(`undone = true`), false},
		{"a second run of the first period", setRun(`starts_at = '2026-01-11Z', rerun_of = 10`), false},
		{"a skipped step", setMail(`state = 'skipped'`), false},
		{"a pending step", setMail(`state = 'pending'`), false},
		{"completed by an operator", setMail(`by_operator = true`), false},
		{"a changed input", setMail(`outdated_by = '{sum}', outdated_at = now()`), false},
		{"an accepted input", setMail(`accepted_inputs = '{sum}', accepted_at = now()`), false},
	}
	reader := newStepReader(db, db.Autocommit()) // one for all cases, since it remembers outlines
	for i, test := range tests {
		root := tree.ID(10 * (i + 1))
		for _, statement := range []string{plainRunSQL, test.change} {
			_, err := pool.Exec(t.Context(), statement, int64(root))
			require.NoError(t, err, test.name)
		}
		var plain bool
		isPlain := db.SQL(`SELECT EXISTS (` + outlineSQL + `) FROM {s}.period_runs r WHERE root_id = $1`)
		require.NoError(t, pool.QueryRow(t.Context(), isPlain, int64(root)).Scan(&plain))
		require.Equal(t, test.plain, plain, test.name)

		got, err := reader.read(t.Context(), []tree.ID{root}, allRuns)
		require.NoError(t, err)
		require.Len(t, got[root], 4, test.name)
		first := got[root][0]
		run := runOfPeriod{root: root, schedule: "report", period: first.Period, start: first.Start}
		want := map[tree.ID][]*Work{}
		require.NoError(t, reader.readStanding(t.Context(), map[tree.ID]runOfPeriod{root: run}, want))
		require.Equal(t, want, got, test.name)
	}
}
