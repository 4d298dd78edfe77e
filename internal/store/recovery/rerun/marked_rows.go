package rerun

import (
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/tree"
)

// A handler that calls FanOutTx marks its rows as queued in the transaction that adds their children. A rerun does not copy the children of
// a fan-out, because the handler runs again. But that handler then passes over the marked rows. Suppose that it has queued 20 of 30 rows:
//
//   - If all 20 have completed, the rerun repeats none of them. That is harmless, but hardly what its caller wants.
//   - If 10 are dead letters, the option Replace would cancel them, and the new tree would complete without their rows.

// findingMarkedRows is the code of the first case.
const findingMarkedRows tree.FindingCode = "marked_rows"

// checkMarkedRows adds the findings about the children that FanOutTx has added, and that the new tree lacks.
func (d *draft) checkMarkedRows() {
	lacking := those(d.jobs, func(j *job) bool {
		return j.parent != nil && j.parent.fannedOutInTx && j.parentRound > 0 && j.next.action == omit && !j.isLeftBehind()
	})
	if j := first(lacking, func(j *job) bool { return d.Replace && (j.state == tree.Dead || j.state.Live()) }); j != nil {
		d.find(tree.FindingAbandonedChildren, gate.Facts{MarksRows: true}, tree.Remedy{Action: tree.RemedyRetry, Tree: d.jobs[0].ID},
			"this cancels unfinished children that %v added with FanOutTx; if it has marked their rows as queued, no job would ever do them", j.parent)
	} else if len(lacking) > 0 {
		d.find(findingMarkedRows, gate.Facts{}, tree.Remedy{},
			"%v added its children with FanOutTx; if it has marked their rows as queued, it repeats none of them unless you clear the marks", lacking[0].parent)
	}
}
