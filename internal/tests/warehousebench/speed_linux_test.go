package warehousebench

import (
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testrelease"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/internal/util/human"
)

// slots is how many programs both workers together, or make, run at once.
const slots = 16

func slotFlags() []string {
	each := strconv.Itoa(slots / 2)
	return []string{"--concurrency", each, "--total-concurrency", each}
}

// sized returns the first value in a measurement, and the second in a check that the benchmark works.
func sized[T any](full, small T) T {
	if measuring() {
		return full
	}
	return small
}

// timeNight runs a night, and returns the time from the transaction that started its first run to the end of its last.
func (s *site) timeNight() time.Duration {
	s.t.Helper()
	s.runNights()
	s.requireComplete()
	require.Equal(s.t, len(s.tasks), s.number(`SELECT count(*) FROM coppice.history WHERE parent_id IS NOT NULL AND state = 'completed' AND NOT skipped`))
	return time.Duration(s.number(`SELECT (extract(epoch FROM max(finished_at) - min(created_at)) * 1e9)::bigint FROM coppice.history`))
}

func TestNightBesideMake(t *testing.T) {
	testspeed.Long(t)
	binary := testrelease.CommandToMeasure(t)
	g := newGraph(t, 1, 1)
	for round := range sized(3, 1) {
		t.Run(fmt.Sprint("round ", round+1), func(t *testing.T) {
			s := newSite(t, binary, g, noOp)
			s.write("Makefile", g.makefile())
			cmd := exec.CommandContext(t.Context(), "make", "--no-builtin-rules", "--silent", "--jobs", strconv.Itoa(slots), "--directory", s.folder)
			cmd.Env = s.command("work").Env
			began := time.Now()
			out, err := cmd.CombinedOutput()
			ofMake := time.Since(began).Seconds()
			require.NoError(t, err, "%s", out)

			s.startWorkers(slotFlags()...)
			took := s.timeNight().Seconds()
			t.Logf("%d steps in %d runs: %.2f s, make %.2f s, rate ÷ make's %.3f",
				len(g.tasks), s.number(`SELECT count(*) FROM coppice.periods`), took, ofMake, ofMake/took)
		})
	}
}

func TestNightBesideARelease(t *testing.T) {
	testspeed.Long(t)
	release := os.Getenv("COPPICE_WAREHOUSE_RELEASE")
	if release == "" {
		t.Skip("set COPPICE_WAREHOUSE_RELEASE to the path of a released command")
	}
	current := testrelease.CommandToMeasure(t)
	g := newGraph(t, 1, 1)
	order := []string{release, current}
	for pair := range sized(2, 1) {
		took := map[string]float64{}
		for _, binary := range order {
			t.Run(fmt.Sprint("pair ", pair+1), func(t *testing.T) {
				s := newSite(t, binary, g, noOp)
				s.startWorkers(slotFlags()...)
				took[binary] = s.timeNight().Seconds()
				s.binary = current
				s.run("migrate", "up") // for the check of the invariants
			})
		}
		slices.Reverse(order)
		t.Logf("%.2f s, the release %.2f s, rate ÷ the release's %.3f", took[current], took[release], took[release]/took[current])
	}
}

func TestCopiesOfTheWarehouse(t *testing.T) {
	testspeed.Long(t)
	binary := testrelease.CommandToMeasure(t)
	for _, copies := range []int{1, sized(10, 2)} {
		t.Run(strconv.Itoa(copies), func(t *testing.T) {
			s := newSite(t, binary, newGraph(t, 1, copies), noOp)
			began := time.Now()
			s.startWorkers(slotFlags()...)
			startup := time.Since(began)
			took := s.timeNight()
			t.Logf("%d pipelines, %d steps: start-up %.1f s, night %.1f s, %d MB for each worker, %d connections for both",
				len(s.pipelines), len(s.tasks), startup.Seconds(), took.Seconds(), s.peakMemory()/1e6, s.connections)
			wrong := s.source()[0]
			t.Logf("the plan for a wrong night of one copy: %.2f s", s.medianSeconds(append(s.rerunOf(wrong), "--downstream", "--dry-run")...))
			var kinds []string
			for n := range copies {
				kinds = append(kinds, strings.Repeat("c", n)+strings.TrimLeft(wrong.pipeline.Name, "c")+":"+wrong.step)
			}
			all := []string{"tree", "rerun", "--where", `kind=["` + strings.Join(kinds, `","`) + `"]`, "--from", wrong.step, "--downstream", "--dry-run"}
			plan, _ := s.run(all...)
			require.Contains(t, plan, human.Plural(copies*len(downstream(wrong)), "step"))
			t.Logf("the plan for all copies: %.2f s", s.medianSeconds(all...))
		})
	}
}

// peakMemory returns the most bytes that one worker has had in memory, without its programs.
func (s *site) peakMemory() (peak int) {
	s.t.Helper()
	for _, worker := range s.workers {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", worker.Process.Pid))
		require.NoError(s.t, err)
		_, rest, _ := strings.Cut(string(status), "VmHWM:")
		kibibytes, err := strconv.Atoi(strings.Fields(rest)[0])
		require.NoError(s.t, err)
		peak = max(peak, kibibytes<<10)
	}
	return peak
}

// Steps of daily pipelines take up to eight seconds here. With no-op programs, a delay would only show the wait for a processor.
func TestDelayAfterANeed(t *testing.T) {
	testspeed.Long(t)
	g := newGraph(t, 1, 1)
	s := newSite(t, testrelease.CommandToMeasure(t), g, func(step string) string {
		if name, _, _ := strings.Cut(step, ":"); g.pipelines[name].unit != day {
			return recorded(step)
		}
		millis := crc32.ChecksumIEEE([]byte(step)) % sized[uint32](8000, 80)
		return recordedScript(step, fmt.Sprintf("sleep %.3f", float64(millis)/1000))
	})
	// The work that everything else waits for begins after the burst of the ticks.
	first := g.source()[0].pipeline.Name
	s.startWorkers("--concurrency", "32")
	s.run("queue", "pause", first)
	s.beginNight(0)
	independent := without(g.names(), downstream(g.tasksOf(first)...))
	s.await("the independent steps", func() bool { return len(s.lines("ledger")) == 2*len(independent) })
	s.run("queue", "resume", first)
	s.finishNight(0)
	entries := s.ledger()
	s.requireOrder(entries, 0)
	s.requireSame(s.names(), ended(entries))
	all, firsts := delays(entries[2*len(independent):])
	require.NotEmpty(t, all)
	for what, sorted := range map[string][]time.Duration{"the first step that it releases": firsts, "every such step": all} {
		t.Logf("from a need's last line to the first line of %s (%d): p50 %v, at most %v", what, len(sorted), sorted[len(sorted)/2], sorted[len(sorted)-1])
	}
}

func TestStatementsWhileStepsWait(t *testing.T) {
	testspeed.Long(t)
	g := newGraph(t, sized(6, 2), 1)
	failing := g.source()[0]
	s := newSite(t, testrelease.CommandToMeasure(t), g, func(step string) string {
		if step == failing.pipeline.Name+":"+failing.step {
			return recorded(step)
		}
		return noOp(step)
	})
	s.enableStatistics()
	repair := s.breakStep(failing)
	s.startWorkers(slotFlags()...)
	s.runNights()
	waiting := s.number(`SELECT count(*) FROM coppice.jobs WHERE parent_id IS NOT NULL`)
	require.Equal(t, len(downstream(g.source()...))-g.nights, waiting)
	with := s.measureRest().statements
	repair()
	s.retryAll()
	none := s.measureRest().statements
	t.Logf("%d statements with %d steps waiting, %d with none: %.2f", with, waiting, none, float64(with)/float64(none))
}
