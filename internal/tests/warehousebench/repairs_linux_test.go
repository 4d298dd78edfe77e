package warehousebench

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testrelease"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestSevenNightsWithFaultsAndAWrongOne(t *testing.T) {
	testspeed.Long(t)
	s := newSite(t, testrelease.CommandToMeasure(t), newGraph(t, 7, 1), recorded)
	s.startWorkers(append(slotFlags(), "--lease", "10s")...)
	faults := map[int]func(){
		1: func() {
			require.NoError(t, s.workers[0].Process.Kill())
			s.startWorker()
		},
		3: s.restartServer,
	}
	for night := range s.nights {
		written := len(s.lines("ledger"))
		s.beginNight(night)
		if fault := faults[night]; fault != nil {
			s.await("a tenth of the night", func() bool { return len(s.lines("ledger")) > written+len(s.tasks)/s.nights/5 })
			fault()
		}
		s.finishNight(night)
	}
	// If the killed worker had no job, the nights can end before its lease does. The status reports it until the reaper removes it.
	s.await("the removal of the killed worker", func() bool { return s.number(`SELECT count(*) FROM coppice.workers`) == 2 })
	dead := s.number(`SELECT count(*) FROM coppice.dead_jobs`)
	before := ended(s.ledger())
	require.Zero(t, len(before)-len(slices.Compact(before)), "steps ran twice without a retry")
	s.retryAll()
	entries := s.ledger()
	s.requireOrder(entries, 0)
	s.requireSame(s.names(), slices.Compact(ended(entries)))
	require.LessOrEqual(t, len(ended(entries))-len(s.tasks), dead, "only retried steps may run twice")
	t.Logf("%d pipelines, %d steps: the faults left %d dead letters and %d steps undone, which one retry finished",
		len(s.pipelines), len(s.tasks), dead, len(s.tasks)-len(before))

	s.repairDownstream(s.source()[2])
}

// rerunOf returns the command that repeats a task.
func (s *site) rerunOf(wrong *task) []string {
	root := s.number(`SELECT root_id FROM coppice.periods WHERE schedule = $1 AND tick = $2`, wrong.pipeline.Name, wrong.tick)
	return []string{"tree", "rerun", strconv.Itoa(root), "--from", wrong.step}
}

// repairDownstream repeats a task with one command, and checks what has run again.
func (s *site) repairDownstream(wrong *task) {
	s.t.Helper()
	written := len(s.ledger())
	command := append(s.rerunOf(wrong), "--downstream")
	_, planned := s.run(append(command, "--dry-run")...)
	began := time.Now()
	s.run(append(command, "--yes")...)
	s.awaitRest()
	took := time.Since(began)
	entries := s.ledger()
	want := downstream(wrong)
	s.requireSame(want, ended(entries[written:]))
	s.requireOrder(entries, written)
	s.requireComplete()
	s.t.Logf("%s was wrong: %d steps ran again in %.1f s, each once. The plan took %.2f s", wrong, len(want), took.Seconds(), planned.Seconds())
}

func TestOneRetryFinishesThreeFailedNights(t *testing.T) {
	testspeed.Long(t)
	s := newSite(t, testrelease.CommandToMeasure(t), newGraph(t, 3, 1), recorded)
	failing := s.source()
	repair := s.breakStep(failing[0])
	s.startWorkers(slotFlags()...)
	s.runNights()
	s.await("the alerts", func() bool { return len(s.lines("alerts")) >= len(failing) })
	require.Equal(t, len(failing), s.number(`SELECT count(*) FROM coppice.dead_jobs`))
	blocked := downstream(failing...)
	s.requireSame(without(s.names(), blocked), ended(s.ledger()))
	status, read := s.run("status")

	repair()
	s.retryAll()
	entries := s.ledger()
	s.requireOrder(entries, 0)
	s.requireSame(s.names(), ended(entries))
	require.Equal(t, slices.Repeat([]string{failing[0].pipeline.Name}, len(failing)), s.lines("alerts"))
	t.Logf("%s and the next two blocked %d of %d steps. The status took %.2f s:\n%s",
		failing[0], len(blocked)-len(failing), len(s.tasks), read.Seconds(), status)
}
