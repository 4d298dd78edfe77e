//go:build unix

package ledger

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
)

// commandLine is the arguments of a coppice command.
type commandLine []string

func (c commandLine) String() string                  { return "coppice " + strings.Join(c, " ") }
func (c commandLine) name() string                    { return strings.Join(c[:min(2, len(c))], " ") }
func (c commandLine) with(more ...string) commandLine { return slices.Concat(c, more) }
func (c commandLine) has(flag string) bool            { return slices.Contains(c, flag) }

func (c commandLine) values(flag string) (values []string) {
	for i, word := range c {
		if value, found := strings.CutPrefix(word, flag+"="); found {
			values = append(values, value)
		} else if i > 0 && c[i-1] == flag {
			values = append(values, word)
		}
	}
	return values
}

// subject is the id or name that follows the command's name, if there is one.
func (c commandLine) subject() string {
	if len(c) < 3 || strings.HasPrefix(c[2], "-") {
		return ""
	}
	return c[2]
}

func (c commandLine) isBulkRerun() bool {
	return c.has("--downstream") || (c.name() == "tree rerun" && c.subject() == "")
}

func number(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64) // no job has the id 0
	return n
}

// usageError is the exit code for a mistyped command or flag.
const usageError = 2

// operate runs a command that may change something, notes what it has announced, and lets the worker react. It may be refused.
func (s *scenario) operate(c commandLine) reply {
	s.logf("  $ %v", c)
	flags := []string{"--json", "--yes"}
	if c.isBulkRerun() { // which would wait for the programs that the test holds up
		flags = append(flags, "--no-wait")
	}
	var plan reply
	if c.name() == "dlq retry" && c.subject() == "" { // the others print their plan as they apply it
		plan = s.call(c.with("--json", "--dry-run")...)
	}
	byHand := s.suppliedResults(c)
	r := s.call(c.with(flags...)...)
	s.lastReply = r
	s.logOutput(r.stderr)
	if r.code == usageError && (s.isWritten || s.following || strings.Contains(r.stderr, "unknown flag")) { // random options may conflict
		s.fail(commandsWork, "%v: %s", c, r.stderr)
	}
	if r.code != 0 {
		s.logf("  exit code %d", r.code)
	} else {
		s.noteDecision(c, r)
	}
	s.completeByHand(byHand, r)
	if c.name() == "dlq retry" {
		s.checkRetry(c, r)
	}
	before := s.clock
	if r.code == 0 || r.hasStarted() || (c.name() == "dlq retry" && cmp.Or(plan, r).stdout != "") {
		s.notePlan(c, cmp.Or(plan, r))
	}
	if r.code == 0 {
		s.checkRerun(c, before)
	}
	s.work()
	return r
}

// suppliedResults returns the outputs that a command would supply in place of programs. The operator works from each step's inputs.
func (s *scenario) suppliedResults(c commandLine) (supplied []*execution) {
	version := moment(number(cmp.Or(slices.Concat(c.values("--result"), c.values("--payload"))...)))
	if version == 0 {
		return nil
	}
	jobs := s.selectedBy(c)
	if c.name() == "signal send" {
		jobs = s.jobsWhere(func(j *job) bool { return j.ID == number(c.subject()) && j.isUnfinished() })
	}
	for _, j := range jobs {
		e := s.newExecution(j, version, s.storedResults(j.Root))
		if j.isUndecided() { // the operator confirms work that an earlier job did, so it is no newer than this job
			e.since = min(e.since, j.seenAt)
		}
		supplied = append(supplied, e)
	}
	return supplied
}

// completeByHand enters those of the supplied results that the command has not refused. That of a row is no output yet.
func (s *scenario) completeByHand(supplied []*execution, out reply) {
	type refusal struct{ ID int64 }
	var decided struct {
		Changed int
		Refused []refusal
	}
	_ = json.Unmarshal([]byte(out.stdout), &decided) // a signal has other output
	for _, e := range supplied {
		if (out.code != 0 && decided.Changed == 0) || slices.Contains(decided.Refused, refusal{e.job.ID}) {
			continue
		}
		r := s.record(e.job.unit)
		r.deeds = append(r.deeds, deed{job: e.job, at: e.version})
		if e.isRow = e.job.isRow(); !e.isRow {
			s.complete(e)
		}
	}
}

func decode[T any](s *scenario, r reply) (value T) {
	if err := json.Unmarshal([]byte(r.stdout), &value); err != nil {
		s.fail(commandsWork, "%v in this output: %s", err, r.stdout)
	}
	return value
}

// noteDecision records what the operator has decided.
func (s *scenario) noteDecision(c commandLine, r reply) {
	now := s.next()
	j := s.jobs[number(c.subject())]
	switch c.name() {
	case "queue pause", "queue resume", "schedule pause", "schedule resume":
		s.paused[pause{c[0], c[2]}] = c[1] == "pause"
	case "tree hold", "job hold":
		s.held[j.Root] = true
	case "tree cancel", "job cancel":
		if j != nil {
			s.runRecord(j.unit.run).cancelledAt = now
		}
	case "dlq dismiss", "dlq delete":
		if j = cmp.Or(j, s.jobs[number(cmp.Or(c.values("--tree")...))]); j != nil {
			s.runRecord(j.unit.run).abandonedAt = now
		}
	case "schedule give-up":
		for _, period := range s.pipeline(c[2]).within(decode[struct{ Periods []string }](s, r).Periods) {
			s.runRecord(run{c[2], period, usualMode}).abandonedAt = now
		}
	case "schedule waive":
		s.noteWaiver(c, now)
	case "bulk cancel":
		s.withdrawPromises("")
		for _, j := range s.jobs {
			j.withdrawn = false
		}
	}
}

func (s *scenario) noteWaiver(c commandLine, now moment) {
	for _, u := range sortedUnits(s.records) {
		switch {
		case c.has("--outdated"):
			if c.subject() == "" || s.isBuiltOn(u, c.subject()) {
				s.record(u).acceptedAt = now
			}
		case !s.following, s.choosing: // a waiver that the status asks for is not the operator's idea
			if s.anyJob(func(j *job) bool { return j.unit == u && j.isUnfinished() }) {
				s.record(u).waivedAt = now
			}
		}
	}
}

func (s *scenario) isBuiltOn(u unit, pipeline string) bool {
	return slices.ContainsFunc(s.inputs(u), func(input unit) bool { return input.pipeline == pipeline || s.isBuiltOn(input, pipeline) })
}

// notePlan records the steps that a command has said it would run.
func (s *scenario) notePlan(c commandLine, r reply) {
	if c.isBulkRerun() {
		s.lastBulk = cmp.Or(decode[struct{ Bulk struct{ ID int64 } }](s, r).Bulk.ID, s.lastBulk)
	}
	before := s.clock
	s.acting = c
	defer func() { s.acting = nil }()
	s.mayOverlap = s.mayOverlap || c.allows("pending")
	switch name := c.name(); {
	case c.has("--downstream"):
		s.noteDownstream(c, decode[downstreamPlan](s, r))
	case c.isBulkRerun():
		s.noteBulkRerun(c, decode[bulkRerunPlan](s, r))
	case name == "tree rerun":
		s.noteRerun(decode[rerunPlan](s, r))
	case name == "schedule backfill" && c.has("--cancel"):
		s.withdrawPromises(c[2])
	case name == "schedule backfill":
		s.noteBackfill(c[2], decode[backfillPlan](s, r))
	case name == "dlq retry":
		s.noteRetry(decode[retryPlan](s, r))
	case name == "schedule trigger", name == "tree insert":
		s.noteNewRun(c, r)
	}
	s.noteOverrides(c, before)
	s.noteOnceFindings(r, before)
	for _, record := range s.records {
		if record.wasAllowedAfter(before) && c.allows("absent_input") {
			record.mayLack = true
		}
	}
}

func (r reply) warns() bool {
	var plan struct{ Warnings, Findings []any }
	_ = json.Unmarshal([]byte(r.stdout), &plan) // not every output has these lists
	return len(plan.Warnings)+len(plan.Findings) > 0 || strings.Contains(r.stderr, "warning:")
}

type rerunPlan struct {
	Source        int64
	Jobs, Skipped []struct{ ID int64 }
}

func (s *scenario) noteRerun(plan rerunPlan) {
	for _, named := range plan.Jobs {
		if j := s.jobs[named.ID]; j.isStep() {
			s.promise(j.unit)
		}
	}
	for _, named := range plan.Skipped {
		s.skip(s.jobs[named.ID].unit, plan.Source)
	}
}

type bulkRerunPlan struct {
	Matched int
	Trees   []rerunPlan
}

func (s *scenario) noteBulkRerun(c commandLine, plan bulkRerunPlan) {
	for _, tree := range plan.Trees {
		s.noteRerun(tree)
	}
	if plan.Matched > len(plan.Trees) { // it lists only the first few
		for _, j := range s.jobsWhere((*job).isTree) {
			if slices.Contains(c.values("--where"), "queue="+j.Queue) {
				s.allow(j.unit.run)
			}
		}
	}
}

type downstreamPlan struct {
	Runs []struct {
		Schedule, Period string
		Tree             int64
		Steps            []struct{ Name string }
		Skipped          []string
	}
}

func (s *scenario) noteDownstream(c commandLine, plan downstreamPlan) {
	for _, planned := range plan.Runs {
		period, _, _ := strings.Cut(planned.Period, " ") // a run with other params says so after its period
		r := run{planned.Schedule, s.pipeline(planned.Schedule).named(period), usualMode}
		if old := s.jobs[planned.Tree]; old != nil {
			r.mode = old.unit.mode
		}
		for _, st := range planned.Steps {
			s.promise(unit{r, st.Name})
		}
		for _, name := range planned.Skipped {
			s.skip(unit{r, name}, planned.Tree)
		}
	}
	for _, u := range sortedUnits(s.records) { // a run in which only the skipped step would repeat is not listed
		if slices.Contains(c.values("--skip"), u.kind()) {
			s.record(u).acceptedAt = s.next()
		}
	}
}

type backfillPlan struct {
	Rerun, Missing bool
	Periods, Skip  []string
}

func (s *scenario) noteBackfill(name string, plan backfillPlan) {
	for _, period := range s.pipeline(name).within(plan.Periods) {
		for _, u := range s.unitsOf(run{name, period, usualMode}) {
			switch {
			case slices.Contains(plan.Skip, u.step):
			case plan.Rerun && !plan.Missing:
				s.promise(u)
			default: // it may continue an old tree, and does not say where
				s.allowStep(u)
			}
		}
		if !plan.Rerun || plan.Missing {
			s.keepSkips(run{name, period, usualMode})
		}
		for _, skipped := range plan.Skip {
			s.skip(unit{run{name, period, usualMode}, skipped}, 0)
		}
	}
}

type retryPlan struct {
	Sample  []int64
	Periods []struct{ Tree int64 }
}

// noteRetry allows the dead letters of the named trees, since a retry's plan does not list every job.
func (s *scenario) noteRetry(plan retryPlan) {
	trees := map[int64]bool{}
	for _, id := range plan.Sample {
		trees[s.jobs[id].Root] = true
	}
	for _, period := range plan.Periods {
		trees[period.Tree] = true
	}
	stored := s.storedJobs()
	for _, j := range s.jobsWhere(func(j *job) bool { return trees[j.Root] }) {
		j.isRestored = j.isDead() && !j.isStillDead(stored)
		if j.isDead() {
			j.retry = &permit{at: s.next()}
			j.retriedAt = s.clock
			j.withdrawn = false
		}
	}
	for root := range trees {
		s.noteRetriedInputs(root)
	}
}

// noteNewRun handles a trigger or an insert, which asks for its period to be done. If a step is already waiting to do that, the
// command has not named a repeat, unless it warns or the file lets runs pile up.
func (s *scenario) noteNewRun(c commandLine, out reply) {
	p := s.pipeline(strings.TrimSuffix(c[2], ".yaml"))
	params := c.values("--param")
	r := run{p.name, cmp.Or(options(params, "period")...), cmp.Or(append(options(params, "mode"), usualMode)...)}
	announced := out.warns() || p.overlap != "skip"
	for _, u := range s.unitsOf(r) {
		if announced || !s.isAboutToRun(u) {
			s.allowStep(u)
		}
	}
}

func (s *scenario) isAboutToRun(u unit) bool {
	waiting := s.jobsWhere(func(j *job) bool { return j.unit == u && j.isLive() && j.startedAt == 0 })
	hasFailed := s.anyJob(func(j *job) bool { return j.unit.run == u.run && j.isDead() })
	return len(waiting) > 0 && len(s.record(u).permits) > 0 && !hasFailed
}
