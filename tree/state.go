package tree

// State is a job's stage in its life cycle. Jobs in the first four states are live. Jobs in the last three have left
// the live table permanently, unless a dead letter is restored.
type State string

// The states of a job.
const (
	Scheduled State = "scheduled" // due later, or backing off after a failed attempt
	Ready     State = "ready"     // may be claimed now
	Running   State = "running"   // claimed by a worker
	Waiting   State = "waiting"   // a finalizer whose children are not all settled
	Completed State = "completed" // finished successfully; in the history
	Cancelled State = "cancelled" // cancelled by its handler, an operator or a deadline; in the history
	Dead      State = "dead"      // not retried automatically; stored in full in the dead-letter queue
)

// States lists every state in the order of a job's life.
func States() []State {
	return []State{Scheduled, Ready, Running, Waiting, Completed, Cancelled, Dead}
}

// Live reports whether a job in this state is in the live table.
func (s State) Live() bool {
	return s == Scheduled || s == Ready || s == Running || s == Waiting
}
