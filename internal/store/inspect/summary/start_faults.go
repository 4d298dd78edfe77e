package summary

import (
	"fmt"

	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/util/human"
)

// causeStart is the cause of a backlog whose workers keep failing to start its programs.
const causeStart = "start"

// startFault is a row of startFaultsSQL.
type startFault struct {
	Queue, Kind string
	Workers     int
	Error       string
}

// startFaultsSQL scans workers.
var startFaultsSQL = `SELECT queue, cannot_start, workers, error FROM (` + lease.CircuitsSQL + `) c
	WHERE cannot_start IS NOT NULL AND ` + inQueues + ` LIMIT $2::integer`

func (f startFault) problem() Problem {
	return Problem{
		Type: Backlog, Cause: causeStart, Queue: f.Queue, Kind: f.Kind, Count: Count{N: 1, AtLeast: true}, NeedsAttention: true,
		Command: []string{"job", "list", "--queue", f.Queue, "--kind", f.Kind},
		Text: fmt.Sprintf("queue %s has jobs of kind %s that %s cannot start: %s",
			f.Queue, f.Kind, human.Plural(f.Workers, "worker"), human.OneLine(f.Error, 300)),
	}
}
