package schedule_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

const twoSteps = `{"kind": "pipeline:s", "on_missing": "cancel",
	"children": [{"kind": "s:old", "key": "a"}, {"kind": "s:last", "key": "b", "after": ["a"]}]}`

// stallNight starts the run of a day, and lets a step die.
func (f *fixture) stallNight(n int, kind string) (root, dead tree.ID) {
	require.Equal(f.t, 1, f.at(f.on(n)))
	root = f.get().Last.JobID
	dead = f.stepOf(root, kind)
	f.kill(dead)
	return root, dead
}

func (f *fixture) renameKind(from, to string) {
	f.redefineWith(func(def *schedule.Definition) {
		def.Document = bytes.ReplaceAll(def.Document, []byte(from), []byte(to))
	})
}

func (f *fixture) removedKinds(dead tree.ID) []string {
	plan, err := deadletter.Preview(f.t.Context(), pgdb.Of(f.client.Store()), []tree.ID{dead}, deadletter.RestoreOptions{})
	require.NoError(f.t, err)
	return deadletter.SideEffectsOf(plan).RemovedKinds
}

func TestARunWithARemovedStepGivesWay(t *testing.T) { //nolint:tparallel // the scenarios share one database
	testspeed.Slow(t)
	t.Parallel()
	independent := schedule.Definition{Document: []byte(twoSteps), ContinueOnFailure: true}
	scenarios(t, map[string]func(*fixture){
		"to ticks, until the step returns": func(f *fixture) {
			f.create(independent)
			root, dead := f.stallNight(1, "s:old")
			require.Empty(f.t, f.removedKinds(dead))
			f.renameKind("s:old", "s:new")
			require.Equal(f.t, []string{"s:old"}, f.removedKinds(dead))
			f.retry(dlq.Options{}, dead)
			require.Equal(f.t, 1, f.at(f.on(2)))
			f.renameKind("s:last", "s:old")
			require.Equal(f.t, []tree.ID{f.get().Last.JobID, root}, f.endInTurn())
		},
		"to other retried runs": func(f *fixture) {
			f.create(independent)
			first, old := f.stallNight(1, "s:old")
			f.renameKind("s:old", "s:new")
			second, renamed := f.stallNight(2, "s:new")
			f.retry(dlq.Options{}, old, renamed)
			require.Equal(f.t, []tree.ID{second, first}, f.endInTurn())
		},
		"not while it has other work": func(f *fixture) {
			f.create(independent)
			_, dead := f.stallNight(1, "s:old")
			f.renameKind("s:last", "s:end")
			require.Equal(f.t, []string{"s:last"}, f.removedKinds(dead))
			f.retry(dlq.Options{}, dead)
			require.Zero(f.t, f.at(f.on(2)))
		},
		"not if later runs build on it": func(f *fixture) {
			f.create(schedule.Definition{Document: []byte(twoSteps)})
			_, dead := f.stallNight(1, "s:old")
			f.renameKind("s:old", "s:new")
			f.retry(dlq.Options{}, dead)
			require.Zero(f.t, f.at(f.on(2)))
		},
		"if it is a single job": func(f *fixture) {
			runs := f.deadRuns(schedule.Definition{}, 1)
			f.renameKind("note", "memo")
			require.Equal(f.t, []string{"note"}, f.removedKinds(runs[0]))
			f.retry(dlq.Options{}, runs...)
			require.Equal(f.t, 1, f.at(f.on(2)))
		},
	})
}

func TestARunIsKnownByItsRecord(t *testing.T) { //nolint:tparallel // the scenarios share one database
	testspeed.Slow(t)
	t.Parallel()
	const moveAndForget = `UPDATE coppice.jobs SET queue = 'other'; UPDATE coppice.dead_jobs SET queue = 'other'; DELETE FROM coppice.schedule_runs;` +
		storetest.RecountDeadSQL
	scenarios(t, map[string]func(*fixture){
		"a moved run outlives its deadline": func(f *fixture) {
			f.create(schedule.Definition{Document: []byte(twoSteps)})
			root, dead := f.stallNight(1, "s:old")
			f.exec(moveAndForget)
			f.passDeadlines()
			f.retry(dlq.Options{}, dead)
			f.requireWorking(root)
		},
		"moved runs take turns": func(f *fixture) {
			runs := f.deadRuns(schedule.Definition{}, 2)
			f.exec(moveAndForget)
			f.retry(dlq.Options{}, runs...)
			require.Equal(f.t, runs, f.endInTurn())
		},
		"a job with a run's metadata holds up no tick": func(f *fixture) {
			runs := f.deadRuns(schedule.Definition{}, 1)
			other := column[tree.ID](f, `SELECT coppice.insert_job('note')`)[0]
			f.exec(`UPDATE coppice.jobs SET meta = (SELECT meta FROM coppice.dead_jobs WHERE id = $1)`, int64(runs[0]))
			f.kill(other)
			f.retry(dlq.Options{}, other)
			require.Equal(f.t, 1, f.at(f.on(2)))
		},
	})
}
