package endstate

import "github.com/coppicehq/coppice/tree"

// hazards continues the table for the runs of schedules, where the state of one tree does not tell enough. Each row is something that has
// happened to a step of a period, and each column is a way to run that step. Package gate finds the hazard on every path, so "warn" is the
// least that happens. A "stop" yields to --allow. A "no" is a refusal of that path, and a "-" means that the path cannot meet the hazard.
// The manual and a test of Go, the API and the command are generated from this.
const hazards = `
                       retry  filter  rerun  bulk_rerun  downstream  backfill  trigger  insert
none                   yes    yes     yes    yes         yes         yes       yes      yes
dismissed              no     -       no     no          no          no        stop     stop
completed_by_operator  no     -       stop   no          no          no        stop     stop
cancelled              -      -       warn   stop        warn        stop      warn     warn
given_up               warn   no      warn   no          warn        no        warn     warn
interrupted            warn   warn    warn   warn        warn        warn      warn     warn
outdated_dependency    stop   stop    stop   stop        stop        -         -        -
outdated_need          stop   stop    stop   stop        stop        stop      stop     stop
skipped_dependency     stop   stop    stop   stop        stop        -         -        -
other_params           warn   warn    warn   warn        warn        warn      warn     warn
waiting_run            -      -       no     no          no          stop      warn     stop
requested              stop   stop    stop   stop        stop        -         stop     stop
paused                 warn   stop    warn   stop        warn        warn      warn     warn
changed_definition     warn   warn    warn   warn        warn        -         -        -
`

// The operations that only the hazards have.
const (
	BulkRerun  Operation = "bulk_rerun"
	Downstream Operation = "downstream"
	Trigger    Operation = "trigger"
	Insert     Operation = "insert" // of a pipeline file
)

// NotApplicable is the verdict for an operation that cannot meet a hazard.
const NotApplicable Verdict = "-"

// Hazard is a row of the hazards.
type Hazard struct {
	Name     State
	Meaning  string           // completes "The step, or its period, ..."
	Finding  tree.FindingCode // of the operations that warn or stop
	Verdicts map[Operation]Verdict
}

// Hazards returns the rows and the columns.
func Hazards() ([]Hazard, []Operation) {
	g := parse(hazards)
	row := func(name State, code tree.FindingCode, meaning string) Hazard {
		return Hazard{name, meaning, code, g.cells[name]}
	}
	return []Hazard{
		row("none", "", "has none of these"),
		row(Dismissed, tree.FindingDecided, "was dismissed"),
		row(CompletedByOperator, tree.FindingDecided, "was completed by hand"),
		row(Cancelled, tree.FindingDecided, "was cancelled by an operator"),
		row(GivenUp, tree.FindingDecided, "was given up"),
		row("interrupted", tree.FindingInterrupted, "was interrupted"),
		row("outdated_dependency", tree.FindingOutdatedInput, "follows an outdated step"),
		row("outdated_need", tree.FindingOutdatedInput, "needs an outdated step"),
		row("skipped_dependency", tree.FindingAbsentInput, "follows a skipped step that may have a result"),
		row("other_params", tree.FindingDoneElsewhere, "was done with other params"),
		row("waiting_run", tree.FindingPending, "has a run that waits for needs"),
		row("requested", tree.FindingPending, "is queued in a backfill"),
		row("paused", tree.FindingPaused, "belongs to a paused schedule"),
		row("changed_definition", tree.FindingChangedDefinition, "has a new definition"),
	}, g.operations
}
