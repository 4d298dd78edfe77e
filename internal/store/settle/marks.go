package settle

import (
	"slices"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
)

// UnparkSteps returns the steps that write marks for the keys of ended or rescheduled jobs, one per queue.
func UnparkSteps(db *pgdb.DB, endings []*Outcome) []pgdb.Step {
	var steps []pgdb.Step
	for _, queue := range markedQueues(endings) {
		var groups, limits []*string
		for _, e := range endings {
			if jobsql.HasKeys(e.Keys) && e.Queue == queue {
				groups, limits = append(groups, pgdb.OrNull(e.Keys.Group)), append(limits, pgdb.OrNull(e.Keys.Limit))
			}
		}
		steps = append(steps, pgdb.Step{SQL: db.SQL(jobsql.RequestUnparkSQL), Args: []any{queue, groups, limits}})
	}
	return steps
}

// markedQueues returns the queues to wake so that they consume a settle's marks.
func markedQueues(endings []*Outcome) []string {
	var queues []string
	for _, e := range endings {
		if jobsql.HasKeys(e.Keys) {
			queues = append(queues, e.Queue)
		}
	}
	slices.Sort(queues)
	return slices.Compact(queues)
}
