package store

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/lease"
	"github.com/coppicehq/coppice/tree"
)

// CircuitState is the state of a circuit that is not closed.
type CircuitState = lease.CircuitState

// The states of a circuit that is not closed.
const (
	CircuitOpen     = lease.CircuitOpen     // its jobs are postponed
	CircuitHalfOpen = lease.CircuitHalfOpen // some jobs may run as probes; the others are postponed
)

// CircuitRow is an open or half-open circuit, as reported by its workers' latest heartbeats.
type CircuitRow = lease.CircuitRow

// Rescued is the result of a rescue.
type Rescued = lease.RescueResult

// SuspectAfter is how many workers must die while holding a job before it is suspected as the cause.
const SuspectAfter = lease.SuspectAfter

// NotRunningError is returned when a job to be rescued is live but not running.
type NotRunningError = lease.NotRunningError

// RescueJob takes a running job from its worker, as [Store.Rescue] would if the worker had died. Use it for a handler
// that never returns. The attempt counts as lost, any later outcome is discarded, and the handler's context is
// cancelled within a heartbeat. A job that was asked to stop ends as requested.
//
// Locks: as Rescue, without the worker's row. Errors: [*NotRunningError], [*NotLiveError].
func (s *Store) RescueJob(ctx context.Context, id tree.ID, by By) (Rescued, error) {
	return lease.RescueJob(ctx, s.db, id, by)
}
