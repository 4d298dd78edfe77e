// Package endstate decides what may happen to work that has ended. Every operation that runs a job again or removes it reads the
// state here, and looks up the answer in one table. docs/reference/end-states.md presents that table to users.
//
//   - table.go: the states, the operations and the table
//   - hazards.go: its rows for the steps of periods
//   - job.go: the state of a job
//   - decisions.go: whether a repeat needs a decision; package standing reads those that were made
//   - interrupted.go: the jobs that may have half happened
//   - tree.go: the states of a tree, which follow from its reruns and failure jobs
//   - records.go: the queries for those reruns and failure jobs
//   - periods.go: the states that follow from the record of a period
//   - outcome.go: what has become of a rerun
package endstate

import (
	"fmt"
	"slices"
	"strings"
	"sync"
)

// table has a row for each state and a column for each operation. An operation on a job needs the consent of the job's state, and
// of every state of its tree. If several of those object, the first row gives the reason.
const table = `
                       retry  filter  reopen  detach  skip  rerun  from   backfill  import  continue  new   complete  dismiss  undismiss  delete  purge
completed              no     no      yes     no      no    yes    reuse  yes       no      reuse     no    no        no       no         no      yes
completed_by_operator  no     no      no      no      no    ask    reuse  no        no      reuse     no    no        no       no         no      yes
skipped                no     no      yes     no      no    yes    reuse  yes       no      reuse     no    no        no       no         no      yes
dead                   yes    yes     yes     yes     yes   yes    yes    yes       no      yes       yes   yes       yes      no         yes     yes
kept                   yes    yes     yes     yes     no    yes    yes    yes       no      yes       no    yes       yes      no         yes     no
dismissed              no     no      no      no      no    no     no     no        no      no        no    no        no       yes        ask     no
cancelled              no     no      no      no      no    yes    yes    yes       yes     yes       no    no        no       no         no      yes
purged                 no     no      no      no      no    no     no     yes       no      yes       no    no        no       no         no      no

undoing                wait   wait    wait    wait    wait  wait   wait   wait      wait    wait      yes   wait      yes      yes        yes     yes
superseded             warn   no      warn    warn    warn  warn   warn   yes       no      no        yes   yes       yes      yes        yes     yes
given_up               warn   no      warn    warn    warn  warn   warn   ask       yes     yes       yes   yes       yes      yes        yes     yes
related_run_live       wait   wait    wait    wait    wait  wait   wait   wait      wait    wait      yes   wait      yes      yes        yes     yes
failure_job_retried    wait   wait    wait    wait    wait  wait   wait   wait      wait    wait      yes   wait      yes      yes        yes     yes
undo_failed            ask    ask     ask     ask     ask   ask    ask    no        no      no        yes   no        yes      yes        yes     yes
undone                 ask    ask     ask     ask     ask   yes    no     yes       yes     no        yes   no        yes      yes        yes     yes
failure_job_live       warn   warn    warn    warn    warn  warn   warn   yes       yes     yes       yes   yes       yes      yes        yes     yes
`

// State is how a job has ended, or something that has happened to its tree since.
type State string

// A job is in exactly one of these states.
const (
	Live                State = "live" // it has not ended, so the table has no row for it
	Completed           State = "completed"
	CompletedByOperator State = "completed_by_operator"
	Skipped             State = "skipped"
	Dead                State = "dead"
	Kept                State = "kept" // a dead letter that is exempt from retention
	Dismissed           State = "dismissed"
	Cancelled           State = "cancelled"
	Purged              State = "purged" // it was deleted, has expired, or left no history
)

// A tree is in any number of these states. The runs of a tree are the tree itself and all reruns that go back to the same original.
const (
	Undoing           State = "undoing"             // the undo job of a run is live, or is dead and can be retried
	Superseded        State = "superseded"          // a later run has taken its place; for a failure job, any later outcome of the work
	GivenUp           State = "given_up"            // an operator has given up its period
	RelatedRunLive    State = "related_run_live"    // it has an undo job or is a failure job, and another run is in progress
	FailureJobRetried State = "failure_job_retried" // the failure job of a run is in progress, after a retry
	UndoFailed        State = "undo_failed"         // an undo job has ended without completing all of its work
	Undone            State = "undone"              // an undo job has completed
	FailureJobLive    State = "failure_job_live"    // the failure job of a run is in progress for the first time
)

// Operation is a way to run work again, or to remove it.
type Operation string

// The operations.
const (
	RetryByID     Operation = "retry"
	RetryByFilter Operation = "filter"
	Reopen        Operation = "reopen" // the job is the ancestor of a dead letter
	Detach        Operation = "detach"
	Skip          Operation = "skip" // a retry cancels the job, because a newer one has taken its dedup key
	Rerun         Operation = "rerun"
	RerunFrom     Operation = "from"     // the job does not depend on the one from which the rerun starts
	Backfill      Operation = "backfill" // with the option Rerun
	Import        Operation = "import"   // of the same rows again
	Continue      Operation = "continue" // coppice run, repeated
	StartOver     Operation = "new"      // coppice run --new, which deletes the dead letters of the old run
	Complete      Operation = "complete"
	Dismiss       Operation = "dismiss"
	Undismiss     Operation = "undismiss"
	Delete        Operation = "delete"
	Purge         Operation = "purge"
)

// Verdict is a cell of the table.
type Verdict string

// The verdicts.
const (
	Yes   Verdict = "yes"   // the operation goes ahead
	Warn  Verdict = "warn"  // it goes ahead, with a warning
	Stop  Verdict = "stop"  // it goes ahead only if the operator allows its finding
	Ask   Verdict = "ask"   // it goes ahead only if the operator asks for exactly that
	Wait  Verdict = "wait"  // it is refused until other jobs have ended
	No    Verdict = "no"    // it leaves the job as it is
	Reuse Verdict = "reuse" // it uses the job's result, and does not run it
)

// Allows reports whether the operation goes ahead without a further decision.
func (v Verdict) Allows() bool { return v == Yes || v == Warn }

// grid is the parsed table.
type grid struct {
	states     []State
	operations []Operation
	cells      map[State]map[Operation]Verdict
}

var parsed = sync.OnceValue(func() grid { return parse(table) }) //nolint:gochecknoglobals // it is derived from a constant, and never modified

func parse(table string) grid {
	g := grid{cells: map[State]map[Operation]Verdict{}}
	header, body, _ := strings.Cut(strings.TrimSpace(table), "\n")
	for name := range strings.FieldsSeq(header) {
		g.operations = append(g.operations, Operation(name))
	}
	for row := range slices.Chunk(strings.Fields(body), 1+len(g.operations)) {
		state := State(row[0])
		g.states, g.cells[state] = append(g.states, state), map[Operation]Verdict{}
		for i, op := range g.operations {
			g.cells[state][op] = Verdict(row[1+i])
		}
	}
	return g
}

// States lists the rows of the table.
func States() []State { return slices.Clone(parsed().states) }

// Operations lists the columns of the table.
func Operations() []Operation { return slices.Clone(parsed().operations) }

// Decide returns a cell of the table. Every operation has to wait for a job that is live.
func Decide(state State, op Operation) Verdict {
	if state == Live {
		return Wait
	}
	verdict, ok := parsed().cells[state][op]
	if !ok {
		panic(fmt.Sprintf("endstate: the table has no cell for %q and %q", state, op))
	}
	return verdict
}
