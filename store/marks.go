package store

import "slices"

// Marks (docs/internals/claim.md, Unpark requests) tell careful claims that parked jobs may be able to start.

// markedKeys aggregates a queue's rows, each with a group_key or a limit_key, into one mark.
const markedKeys = `array_agg(group_key), array_agg(limit_key)`

// markSQL records that jobs with the given groups and limits have left or changed.
const markSQL = `INSERT INTO {s}.marks (queue, group_keys, limit_keys) VALUES ($1::text, $2::text[], $3::text[])`

// markSteps returns the steps that write marks for the keys of ended or rescheduled jobs, one per queue.
func (s *Store) markSteps(endings []*Ending) []step {
	var steps []step
	for _, queue := range markedQueues(endings) {
		var groups, limits []*string
		for _, e := range endings {
			if hasKeys(e.Keys) && e.Queue == queue {
				groups, limits = append(groups, orNull(e.Keys.Group)), append(limits, orNull(e.Keys.Limit))
			}
		}
		steps = append(steps, step{sql: s.sql(markSQL), args: []any{queue, groups, limits}})
	}
	return steps
}

// markedQueues returns the queues to wake so that they consume a settle's marks.
func markedQueues(endings []*Ending) []string {
	var queues []string
	for _, e := range endings {
		if hasKeys(e.Keys) {
			queues = append(queues, e.Queue)
		}
	}
	slices.Sort(queues)
	return slices.Compact(queues)
}
