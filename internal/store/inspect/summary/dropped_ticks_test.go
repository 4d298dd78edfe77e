package summary_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/summary"
	rows "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/tree"
)

// nights drives one daily schedule.
type nights struct {
	*storetest.Fixture
	scheduler *schedule.Scheduler
	worker    tree.WorkerID
}

func newNights(t *testing.T, def schedule.Definition, job string) nights {
	t.Helper()
	k := storetest.New(t)
	n := nights{k, schedule.ForStore(k.Store, nil), k.Worker()}
	def.Name = "sync"
	def.Cron = fmt.Sprintf("0 %d * * *", (time.Now().UTC().Hour()+12)%24) // far from the real clock
	def.Document = []byte(job)
	_, err := n.scheduler.Create(t.Context(), def, storetest.Actor())
	require.NoError(t, err)
	return n
}

func (n nights) pass(days int) {
	require.NoError(n.T, rows.SkipTime(n.T.Context(), pgdb.Of(n.Store), time.Duration(days)*24*time.Hour))
	require.NoError(n.T, storetest.ErrorOf(n.scheduler.RunDue(n.T.Context())))
}

func (n nights) complete() {
	n.MustSettle(n.worker, storetest.Completed(&n.MustClaim(n.worker, "q", 1)[0]))
}

func (n nights) reap() {
	r, err := reaper.New(n.Store, reaper.Config{})
	require.NoError(n.T, err)
	require.NoError(n.T, r.Pass(n.T.Context()))
}

// dropped returns the count and the cause of the schedule's problem, if it has one.
func (n nights) dropped() string {
	s, err := summary.Read(n.T.Context(), pgdb.Of(n.Store), nil, summary.MaxRows)
	require.NoError(n.T, err)
	for _, p := range s.Problems {
		if p.Type == summary.DroppedTicks {
			require.True(n.T, p.NeedsAttention)
			require.True(n.T, s.NeedsAttention())
			return fmt.Sprint(p.Count.N, " ", p.Cause)
		}
	}
	return ""
}

const keepsItsKey = `{"kind": "task", "queue": "q", "dedup_key": "k", "dedup_for": "240h"}`

func TestDroppedDuplicatesAreAProblemUntilALaterRunCompletes(t *testing.T) {
	t.Parallel()
	n := newNights(t, schedule.Definition{}, keepsItsKey)
	n.pass(3)
	require.Empty(t, n.dropped(), "the latest tick runs in place of the missed ones")
	n.pass(1)
	n.complete()
	require.Empty(t, n.dropped(), "the overlap policy skipped that tick")
	n.pass(1)
	n.pass(1)
	require.Equal(t, "2 duplicate", n.dropped())
	require.Empty(t, read(t, n.Store, summary.MaxRows, "other").Problems)
	n.Exec(`DELETE FROM coppice.kept_keys`)
	n.pass(1)
	require.Equal(t, "2 duplicate", n.dropped())
	n.complete()
	require.Empty(t, n.dropped())
}

func TestDroppedTicksWithADateParamAreOnlyMissingPeriods(t *testing.T) {
	t.Parallel()
	n := newNights(t, schedule.Definition{Params: []schedule.Param{{Name: "day", Date: "0d"}}}, keepsItsKey)
	n.pass(1)
	n.complete()
	n.pass(1)
	requireProblems(t, n.Fixture, "missing_periods/ q 1 true")
}

func TestDroppedRunsAreAProblemUnlessAnOperatorEndedThem(t *testing.T) {
	t.Parallel()
	n := newNights(t, schedule.Definition{}, `{"kind": "task", "queue": "q", "deadline": "1h"}`)
	client, err := engine.NewClient(n.Pool(), engine.ClientConfig{})
	require.NoError(t, err)
	n.pass(1)
	_, err = client.Cancel(t.Context(), tree.ID(n.QueryInt(`SELECT id FROM coppice.jobs`)), engine.ScopeTree, storetest.Actor())
	require.NoError(t, err)
	require.Empty(t, n.dropped())

	n.pass(1)
	n.Kill(n.worker, "q", 1)
	require.Empty(t, n.dropped(), "the dead letter shows it")
	n.MustSetDeadRetention("q", time.Hour)
	n.AgeDead("2 hours")
	n.reap()
	require.Equal(t, "1 purge", n.dropped())

	for i, history := range []time.Duration{time.Hour, 0} {
		n.MustSetHistoryRetention("q", &history)
		n.pass(1)
		n.Exec(`UPDATE coppice.jobs SET deadline_at = now()`)
		n.reap()
		require.Equal(t, fmt.Sprint(2+i, " deadline"), n.dropped())
	}
	n.pass(1)
	n.complete()
	require.Empty(t, n.dropped())
}

func TestDroppedTicksAreMadeUpByATrigger(t *testing.T) {
	t.Parallel()
	n := newNights(t, schedule.Definition{}, keepsItsKey)
	n.pass(1)
	n.complete()
	n.pass(1)
	require.Equal(t, "1 duplicate", n.dropped())
	n.Exec(`DELETE FROM coppice.kept_keys`)
	require.NoError(t, storetest.ErrorOf(n.scheduler.TriggerWith(t.Context(), "sync", schedule.TriggerOptions{}, storetest.Actor())))
	n.complete()
	require.Empty(t, n.dropped())
}

func TestTicksThatTheMissedPolicySkipsAreNotDropped(t *testing.T) {
	t.Parallel()
	n := newNights(t, schedule.Definition{Missed: schedule.MissedSkip}, singleJob)
	n.pass(2)
	require.Empty(t, n.dropped())
}

func TestATickIsNotDroppedIfALiveJobHoldsItsKey(t *testing.T) {
	t.Parallel()
	n := newNights(t, schedule.Definition{}, `{"kind": "task", "queue": "q", "dedup_key": "k"}`)
	n.MustInsert(storetest.Tasks(1, tree.Queue("q"), tree.Dedup("k"))...)
	n.pass(1)
	require.Equal(t, 1, n.QueryInt(`SELECT count(*) FROM coppice.schedule_runs WHERE reason = 'duplicate'`))
	require.Empty(t, n.dropped())
	n.complete()
	n.Exec(`UPDATE coppice.history SET finished_at = finished_at + interval '24 hours'`) // only the schedule's clock has advanced
	require.Empty(t, n.dropped())
	n.Exec(`DELETE FROM coppice.history`)
	require.Empty(t, n.dropped())
}
