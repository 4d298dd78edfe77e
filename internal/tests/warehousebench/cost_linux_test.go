package warehousebench

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testcpu"
	"github.com/coppicehq/coppice/internal/testutil/testrelease"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// cost is what the workers and their server have used.
type cost struct {
	statements int // as the server counts them, so with BEGIN, COMMIT and settings
	walBytes   int
	cpu        time.Duration // including that of the steps' programs
	planning   time.Duration
	took       time.Duration
	costliest  string // a line for each of the most frequent statements, and for those that took longest to plan
}

// enableStatistics must precede the workers' start and any call of measure.
func (s *site) enableStatistics() {
	s.t.Helper()
	s.exec(`CREATE EXTENSION pg_stat_statements`)
	s.exec(`ALTER SYSTEM SET shared_preload_libraries = pg_stat_statements`)
	s.restartServer()
	s.exec(`ALTER SYSTEM SET pg_stat_statements.track_planning = on`)
	s.exec(`SELECT pg_reload_conf()`)
}

func (s *site) exec(statement string) {
	s.t.Helper()
	_, err := s.store.Pool().Exec(s.t.Context(), statement)
	require.NoError(s.t, err)
}

// measure returns the cost of the time that work takes. The test's own statements do not count (see newSite).
func (s *site) measure(work func()) cost {
	s.t.Helper()
	const walPosition = `SELECT (pg_current_wal_insert_lsn() - '0/0')::bigint`
	s.exec(`SELECT pg_stat_statements_reset()`)
	wal, cpu, began := s.number(walPosition), s.cpuTime(), time.Now()
	work()
	c := cost{took: time.Since(began), cpu: s.cpuTime() - cpu, walBytes: s.number(walPosition) - wal}
	c.statements = s.number(`SELECT sum(calls)::bigint FROM pg_stat_statements`)
	c.planning = time.Duration(s.number(`SELECT (sum(total_plan_time) * 1e6)::bigint FROM pg_stat_statements`))
	rows, err := s.store.Pool().Query(s.t.Context(), `SELECT format('%6s calls, %5s ms, %5s plans, %5s ms to plan, %8s bytes of WAL: %s', calls,
			round(total_exec_time), plans, round(total_plan_time), wal_bytes, left(regexp_replace(query, '\s+', ' ', 'g'), 120))
		FROM (SELECT *, least(rank() OVER (ORDER BY calls DESC), 4 * rank() OVER (ORDER BY total_plan_time DESC),
			6 * rank() OVER (ORDER BY total_exec_time DESC), 8 * rank() OVER (ORDER BY wal_bytes DESC, calls DESC)) AS place FROM pg_stat_statements) s
		WHERE place <= 32 ORDER BY calls DESC`)
	require.NoError(s.t, err)
	lines, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(s.t, err)
	c.costliest = strings.Join(lines, "\n")
	return c
}

// measureRest returns the cost of a minute, or of a few seconds in a check, once the workers have slowed to their idle pace.
func (s *site) measureRest() cost {
	s.t.Helper()
	span := sized(time.Minute, 4*time.Second)
	time.Sleep(span / 4)                          // the work that has just ended must not count
	return s.measure(func() { time.Sleep(span) }) // the count is for this time
}

// cpuTime returns what the server, the workers and all their descendants have used.
func (s *site) cpuTime() time.Duration {
	pids := []int{s.server.Info().PID}
	for _, worker := range s.workers {
		pids = append(pids, worker.Process.Pid)
	}
	return testcpu.Of(pids...)
}

func TestCostOfRestAndOfANight(t *testing.T) {
	testspeed.Long(t)
	g := newGraph(t, 1, 1)
	s := newSite(t, testrelease.CommandToMeasure(t), g, noOp)
	s.enableStatistics()
	s.startWorkers(slotFlags()...)

	// The rest comes first, because the vacuums that follow a night would count as its cost.
	time.Sleep(sized(105*time.Second, 0)) // so would those of a new database, which take autovacuum two rounds
	rest := s.measureRest()
	minutes := rest.took.Minutes()
	t.Logf("a minute of rest, for both workers together: %.0f statements, %.0f kB of WAL and %.2f s of CPU time\n%s",
		float64(rest.statements)/minutes, float64(rest.walBytes)/minutes/1e3, rest.cpu.Seconds()/minutes, rest.costliest)

	night := s.measure(s.runNights)
	s.requireComplete()
	steps := float64(len(g.tasks))
	t.Logf("a night of %.0f steps: %.0f steps a second; for each, %.1f statements and %s of CPU time, of which %s to plan\n%s",
		steps, steps/night.took.Seconds(), float64(night.statements)/steps, perStep(night.cpu, steps), perStep(night.planning, steps), night.costliest)
}

func perStep(d time.Duration, steps float64) string {
	return fmt.Sprintf("%.2f ms", d.Seconds()*1e3/steps)
}

// In a chain no two steps share a statement, so the count does not depend on the machine's speed. Periodic statements do, and are left
// out by counting only what is sent for nearly every step. So are the settings, which begin each round trip, and the timing of
// claims, which is sampled. Three of the remaining statements belong to triggers that run at the commit.
func TestStatementsOfAStep(t *testing.T) {
	testspeed.Slow(t)
	const steps = 200
	s := newSite(t, testrelease.CommandToMeasure(t), &graph{}, noOp)
	file := "name: chain\nschedule: {cron: '@manual'}\nsteps:\n  s0: {" + noOp("") + "}\n"
	for n := 1; n < steps; n++ {
		file += fmt.Sprintf("  s%d: {%s, after: [s%d]}\n", n, noOp(""), n-1)
	}
	s.write("chain.yaml", file)
	s.enableStatistics()
	s.workerFlags = slotFlags()
	s.startWorker()
	s.await("the schedule", func() bool { return s.number(`SELECT count(*) FROM coppice.schedules`) == 1 })
	run := s.measure(func() {
		s.run("schedule", "trigger", "chain")
		s.await("the run", func() bool { return s.number(`SELECT count(*) FROM coppice.history`) > steps })
	})
	sent := s.number(`SELECT sum(calls / $1)::int FROM pg_stat_statements
		WHERE query !~ '^SELECT set_config.*, set_config' AND query !~ 'clock_timestamp\(\) - now\(\)'`, steps*9/10)
	require.Positive(t, sent)
	require.LessOrEqual(t, sent, 14, run.costliest)
}
