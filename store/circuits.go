package store

import "github.com/coppicehq/coppice/internal/store/lease"

// CircuitState is the state of a circuit breaker that is not closed, as a string.
type CircuitState = lease.CircuitState

// The states of a circuit that is not closed.
const (
	CircuitOpen     = lease.CircuitOpen     // its jobs are postponed
	CircuitHalfOpen = lease.CircuitHalfOpen // some jobs may run as probes; the others are postponed
)

// CircuitRow is an open or half-open circuit, as reported by its workers' latest heartbeats. Fields:
//
//   - Name (string): the circuit's name.
//   - State ([CircuitState]): [CircuitHalfOpen] only if no worker has it open.
//   - In (time.Duration): if it is open, the time until the first worker allows a probe.
//   - Workers (int): the workers on which it is not closed.
//   - Error (string): the latest failure on one of them.
type CircuitRow = lease.CircuitRow
