//go:build unix

package ledger

import (
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
)

// scenario is a database, a folder of pipeline files, a worker, and all that the test knows about them.
type scenario struct {
	t      *testing.T
	binary binary
	db     *testdb.DB
	dir    string
	worker *process
	outcome

	pipelines []*pipeline
	edited    bool      // since the last deployment
	now       time.Time // by the schedules' clocks

	broken         map[string]ending // by PIPELINE:STEP
	gated, flipped map[string]bool   // likewise
	paused         map[pause]bool
	held           map[int64]bool // by the operator
	lastBulk       int64
	restartedAt    moment
	unclearEnds    int         // of once-only programs
	lastReply      reply       // to a command that may change something
	lastCommand    commandLine // of the script, that has failed

	jobs       map[int64]*job     // all that were ever seen
	programs   map[int64]*program // those that wait for the test, by job
	startsRead int                // bytes of startsFile

	clock      moment
	records    map[unit]*record
	runs       map[run]*runRecord
	versions   map[moment][]*execution // several if one command has completed them
	following  bool                    // the advice
	choosing   bool                    // among the choices that the status names instead
	acting     commandLine             // the command whose plan is being noted
	mayOverlap bool                    // the operator has allowed a second run of a period
	isWritten  bool                    // it is a saved script
}

// pause names a "queue" or a "schedule".
type pause struct{ of, name string }

type outcome struct {
	script, transcript []string
	breach             *breach
}

// digest tells whether two runs of a seed started and ended the same programs in the same order.
func (o outcome) digest() string {
	events := filter(o.transcript, func(line string) bool { return strings.HasPrefix(line, eventIndent) })
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(strings.Join(events, "\n"))))
}

// play runs a scenario up to its first breach. That does not fail the test, since reducing it takes many more such scenarios.
func play(t *testing.T, command binary, act func(*scenario)) outcome {
	t.Helper()
	s := &scenario{
		binary: command, now: firstMorning(), edited: true,
		broken: map[string]ending{}, gated: map[string]bool{}, flipped: map[string]bool{}, paused: map[pause]bool{}, held: map[int64]bool{},
		jobs: map[int64]*job{}, programs: map[int64]*program{},
		records: map[unit]*record{}, runs: map[run]*runRecord{}, versions: map[moment][]*execution{},
	}
	played := t.Run("play", func(t *testing.T) {
		s.t = t
		s.db = testdb.NewWith(t, command)
		s.db.Set(t, "plan_cache_mode = force_generic_plan", "jit = off")
		s.dir = t.TempDir()
		defer s.stopWorker()
		defer func() {
			if r := recover(); r != nil && s.breach == nil {
				panic(r)
			}
		}()
		act(s)
		s.judge()
		s.checkInvariants()
		s.db.AssertNoDeadlocks(t)
	})
	require.True(t, played, strings.Join(s.transcript, "\n"))
	return s.outcome
}

func replay(t *testing.T, command binary, script []string) outcome {
	t.Helper()
	return play(t, command, func(s *scenario) {
		for _, line := range script {
			s.do(line)
		}
	})
}

// replaySaved also requires that each command is accepted unless its line begins with "!", and refused if it does. Otherwise a script
// that has lost its point to a new refusal would go on passing.
func replaySaved(t *testing.T, command binary, script []string) outcome {
	t.Helper()
	return play(t, command, func(s *scenario) {
		s.isWritten = true
		var changed []string
		for i, line := range script {
			before := len(s.script)
			if s.do(line); len(s.script) > before && s.script[before] != line {
				changed = append(changed, fmt.Sprintf("line %d is %q", i+1, s.script[before]))
			}
		}
		if len(changed) > 0 {
			s.fail(scriptApplies, "%s", strings.Join(changed, ", "))
		}
	})
}

// fail ends the scenario.
func (s *scenario) fail(broken rule, format string, args ...any) {
	s.breach = &breach{broken, fmt.Sprintf(format, args...)}
	panic(s.breach)
}

func (s *scenario) check(err error) {
	s.t.Helper()
	require.NoError(s.t, err)
}

const eventIndent = "      "

func (s *scenario) logf(format string, args ...any) {
	s.transcript = append(s.transcript, fmt.Sprintf(format, args...))
}

func (s *scenario) logOutput(text string) {
	for line := range strings.Lines(text) {
		if line = strings.TrimRight(line, " \n"); line != "" {
			s.logf("  | %s", line)
		}
	}
}

func (s *scenario) path(name string) string { return filepath.Join(s.dir, name) }

func (s *scenario) write(name, text string) { s.check(os.WriteFile(s.path(name), []byte(text), 0o600)) }

func (s *scenario) read(name string) string {
	text, err := os.ReadFile(s.path(name))
	s.check(err)
	return string(text)
}

// do performs a line of a script, and lets the worker do all that it can. It reports whether the line was accepted.
func (s *scenario) do(line string) bool {
	words := strings.Fields(strings.TrimPrefix(line, "!"))
	if len(words) == 0 || strings.HasPrefix(words[0], "#") {
		return false
	}
	line = strings.Join(words, " ")
	s.script = append(s.script, line)
	s.logf("%s", line)
	if s.edit(words) {
		s.edited = true
		return true
	}
	if s.edited {
		s.deploy()
	}
	switch words[0] {
	case "coppice":
		c, found := s.resolve(words[1:])
		if found && s.operate(c).code == 0 {
			return true
		}
		s.lastCommand = c
		s.script[len(s.script)-1] = "! " + line
		return false
	case "night":
		s.passNight()
	case "outage":
		s.passOutage()
	case "history":
		s.loadHistory()
	case "expire":
		s.expireHistory()
	case "restart":
		s.stopWorker()
		for _, j := range s.jobsWhere(s.hasProgram) {
			s.interrupt(j)
		}
		s.restartedAt = s.next()
		s.startWorker()
	case "break":
		s.broken[words[1]] = notDone()
	case "cut":
		s.cut(words[1], words[2:])
	case "fix":
		clear(s.broken)
	case "flip":
		s.flipped[words[1]] = !s.flipped[words[1]]
	case "gate":
		s.gated[words[1]] = true
	case "open":
		clear(s.gated)
	case "lift":
		s.lift()
	case "decide":
		if slices.Contains(words, "together") {
			return s.decideTogether()
		}
		return s.decide()
	case "judge":
		s.judge()
	default:
		s.t.Fatalf("unknown line %q; doc.go lists the lines of a script", line)
	}
	s.work()
	return true
}

// edit performs a line if it changes a pipeline.
func (s *scenario) edit(words []string) bool {
	switch words[0] {
	case "pipeline":
		s.addPipeline(words[1], words[2:])
	case "step":
		s.addStep(words[1], words[2:])
	case "drop":
		if s.canDrop(words[1]) {
			s.step(words[1]).dropped = true
		}
	case "rename":
		s.rename(words[1])
	case "latest":
		if st := s.step(words[1]); st != nil && s.worker == nil {
			st.latest = true
		}
	case "chain":
		if st := s.step(words[1]); st != nil && s.worker == nil && !st.signal {
			st.rows, st.chain = true, true
		}
	case "once":
		s.switchOnce(words[1])
	case "cron", "param", "shops":
		if p := s.pipeline(words[1]); p != nil {
			p.changes[words[0]] = !p.changes[words[0]]
		}
	default:
		return false
	}
	return true
}

// passNight relies on the pipelines being listed in the order of their ticks.
func (s *scenario) passNight() {
	for _, p := range s.pipelines {
		for _, tick := range p.ticksAfter(s.now) {
			s.noteTick(p, tick)
			s.setClocks(tick.Add(time.Second))
		}
	}
	s.now = s.now.Add(day)
	s.setClocks(s.now)
}

func (s *scenario) setClocks(to time.Time) {
	for _, p := range s.pipelines {
		s.setClock(p, to)
	}
	s.work()
}

// passOutage lets one schedule catch up at a time, so that no race decides their order.
func (s *scenario) passOutage() {
	for _, p := range s.pipelines {
		for _, tick := range slices.Concat(p.ticksAfter(s.now), p.ticksAfter(s.now.Add(day))) {
			s.noteTick(p, tick)
		}
		s.setClock(p, s.now.Add(2*day))
		s.rest()
	}
	s.now = s.now.Add(2 * day)
}

// loadHistory moves the start of all pipelines back by a day, and backfills that day. It does so only once, and only for files with dates.
func (s *scenario) loadHistory() {
	if slices.ContainsFunc(s.pipelines, func(p *pipeline) bool { return p.changes["history"] || p.undoes || p.calendar != days }) {
		return
	}
	for _, p := range s.pipelines {
		p.changes["history"] = true
	}
	s.deploy()
	for _, p := range s.pipelines {
		period := p.periodOf(p.ticksAfter(p.start())[0])
		p.periods = slices.Insert(p.periods, 0, period)
		s.operate(commandLine{"schedule", "backfill", p.name, "--period=" + period})
	}
}

func (s *scenario) noteTick(p *pipeline, tick time.Time) {
	r := run{p.name, p.periodOf(tick), usualMode}
	p.periods = append(p.periods, r.period)
	if !s.paused[pause{"schedule", p.name}] {
		s.runRecord(r).ticked = true
		s.allow(r)
	}
}

func (s *scenario) lift() {
	for _, j := range s.jobsWhere(func(j *job) bool { return s.held[j.ID] }) {
		if j.isLive() {
			s.operate(commandLine{"tree", "release", fmt.Sprint(j.ID)})
		}
	}
	clear(s.held)
	for _, p := range s.pipelines {
		for _, of := range []string{"queue", "schedule"} {
			if s.paused[pause{of, p.name}] {
				s.operate(commandLine{of, "resume", p.name})
			}
		}
	}
	clear(s.gated)
	s.work()
}
