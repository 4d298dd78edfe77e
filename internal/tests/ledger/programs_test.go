//go:build unix

package ledger

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"strings"
	"syscall"
)

const startsFile = "starts"

// stepProgram is what every step runs. It writes down what it was given, and waits on a pipe for its [ending].
const stepProgram = `pipe="pipe.$COPPICE_JOB_ID.$COPPICE_FENCING_TOKEN"
mkfifo "$pipe"
exec 3<> "$pipe"
inputs=
if [ -n "$COPPICE_INPUTS_FILE" ]; then
	while read -r line || [ -n "$line" ]; do inputs="$inputs$line"; done < "$COPPICE_INPUTS_FILE"
fi
printf '{"job": %s, "pipe": "%s", "attempt": %s, "undoes": %s, "period": "%s", "mode": "%s", "label": "%s", "inputs": %s}\n' \
	"$COPPICE_JOB_ID" "$pipe" "$COPPICE_ATTEMPT" "${COPPICE_FAILED_TREE:-0}" "$period" "$mode" "$label" "${inputs:-null}" >> ` + startsFile + `
read -r code outcome result <&3
echo "$result"
[ "$outcome" = - ] || echo "$outcome" > "$COPPICE_OUTCOME_FILE"
[ "$code" != kill ] || kill -KILL $$
exit "$code"
`

// program is a line of startsFile.
type program struct {
	Job, Undoes               int64
	Attempt                   int
	Pipe, Period, Mode, Label string
	Inputs                    object

	execution *execution // nil until the ledger has it
}

func (s *scenario) readStarts() {
	for line := range strings.Lines(s.read(startsFile)[s.startsRead:]) {
		if strings.HasSuffix(line, "\n") {
			s.startsRead += len(line)
			var p program
			s.check(json.Unmarshal([]byte(line), &p))
			s.programs[p.Job] = &p
		}
	}
}

func (s *scenario) hasProgram(j *job) bool { return s.programs[j.ID] != nil }

// observe enters the programs that have started in the ledger. Outputs change only at rest, so they are still what these found.
func (s *scenario) observe() {
	s.readJobs()
	s.checkRunsUnderWay()
	for _, j := range s.jobsWhere(func(j *job) bool { return j.mustAsk || j.saidNotDone }) {
		s.checkQuestion(j)
	}
	for _, j := range s.jobsWhere(s.hasProgram) {
		p := s.programs[j.ID]
		if p.execution == nil && j.Kind != undoKind {
			s.begin(j, p)
		}
		if !j.isLive() || j.State != "running" {
			s.logf(eventIndent+"%v is interrupted", j.unit)
			s.interrupt(j)
		}
	}
}

func (s *scenario) begin(j *job, p *program) {
	root := s.jobs[j.Root]
	if p.Period != root.Period || p.Mode != root.Mode || p.Label != root.Label {
		s.fail(seesItsParams, "%v got period=%s mode=%s label=%s", j.unit, p.Period, p.Mode, p.Label)
	}
	owner := s.stepOf(j)
	if j.isRow() {
		p.Inputs = s.storedResults(j.Root)
	}
	e := s.newExecution(owner, s.next(), p.Inputs)
	p.execution = e
	e.isRow = j.isRow()
	if !e.isRow && s.step(j.unit.kind()).rows {
		s.addUpRows(e, j)
	}
	s.logf(eventIndent+"%v starts%s", e, e.describeReads())
	s.admit(j, owner, p.Attempt)
	e.permit = owner.permit
	if owner.retriedAt > 0 || owner.inputs != nil {
		s.checkInputs(e, owner.inputs)
	} else if owner.permit != nil {
		s.checkInputs(e, owner.permit.inputs)
	}
	j.startedAt = cmp.Or(j.startedAt, e.version)
	owner.startedAt = cmp.Or(owner.startedAt, e.version)
	r := s.record(j.unit)
	r.touchedAt = e.version
	r.executions = append(r.executions, e)
}

// addUpRows makes a finalizer's output as old as the oldest inputs of its rows.
func (s *scenario) addUpRows(sum *execution, j *job) {
	oldest := sum
	for _, result := range s.storedResults(j.ID) {
		if row := s.produced(j.unit, result); row != nil && row.version < oldest.version && !s.countsAsCurrent(row, j) {
			oldest = row
		}
	}
	sum.reads = maps.Clone(oldest.reads)
	sum.readAt = oldest.readAt
	sum.since = min(sum.since, oldest.since)
	r := s.record(j.unit)
	for _, row := range r.executions { // a tree that continues a cancelled one keeps its list of rows, even if it runs all of them again
		if row.isRow && (r.output == nil || row.version > r.output.completedAt) {
			sum.since = min(sum.since, row.since)
		}
	}
}

// work ends one program after another, until only those behind a gate are left.
func (s *scenario) work() {
	for {
		s.rest()
		ready := s.jobsWhere(func(j *job) bool { return s.hasProgram(j) && !s.gated[j.unit.kind()] })
		if len(ready) == 0 {
			s.expirePermits()
			return
		}
		s.end(ready[0])
	}
}

func (s *scenario) end(j *job) {
	p := s.programs[j.ID]
	delete(s.programs, j.ID)
	answer := ending{code: "0"}
	_, isBroken := s.broken[j.unit.kind()]
	switch e := p.execution; {
	case j.Kind == undoKind:
		s.undo(s.jobs[p.Undoes])
	case isBroken && !s.isLaterRow(j):
		answer = s.failProgram(j, e)
	case e.isRow:
		answer.result = e.version
	case s.flipped[j.unit.kind()]:
		e.isFalse = true
		s.complete(e)
		answer.result = false
	default:
		s.complete(e)
		answer.result = e.version
	}
	if answer.result != nil {
		s.perform(j, p.execution)
	}
	pipe, err := os.OpenFile(s.path(p.Pipe), os.O_WRONLY|syscall.O_NONBLOCK, 0)
	s.check(err)
	_, err = fmt.Fprintln(pipe, answer)
	s.check(cmp.Or(err, pipe.Close()))
}

// isLaterRow spares all but the first row of a broken step, which is then partly done.
func (s *scenario) isLaterRow(j *job) bool {
	return j.isRow() && s.anyJob(func(other *job) bool {
		return other.isRow() && other.Kind == j.Kind && s.stepOf(other) == s.stepOf(j) && other.ID < j.ID
	})
}
