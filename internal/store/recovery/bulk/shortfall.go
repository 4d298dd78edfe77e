package bulk

import (
	"fmt"
	"strings"

	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
)

// Err returns an error if the operation has left part of its selection undone, or would have stopped.
// dlq.Bulk documents the cases. b may be nil.
func (b *Bulk) Err() error {
	if b == nil {
		return nil
	}
	var reasons []string
	var refused error
	switch b.State {
	case StateStopped:
		reasons = append(reasons, "it stopped: "+b.Why)
	case StateCancelled:
		reasons = append(reasons, "it was cancelled")
	case StateDone: // without a pace, everything is restored before the first job has ended
		if o := b.Outcomes; o != nil && b.Stop != nil {
			if why := b.Stop.exceededBy(o.Died, o.Completed+o.Died+o.Cancelled); why != "" {
				reasons = append(reasons, "it had restored everything before it could stop: "+why)
			}
		}
	}
	if n := b.vanished(); n > 0 {
		reasons = append(reasons, describeVanished(n))
	}
	if b.Failed > 0 {
		reasons = append(reasons, fmt.Sprintf("the database rejected %d of its entries", b.Failed))
	}
	if len(b.Failures) > 0 {
		reasons = append(reasons, fmt.Sprintf("for example, job %d: %s", b.Failures[0].ID, b.Failures[0].Error))
	}
	if b.Refused > 0 {
		reasons = append(reasons, fmt.Sprintf("it refused %d of its entries", b.Refused))
	}
	if len(b.Refusals) > 0 {
		reasons = append(reasons, "for example, "+b.Refusals[0].String())
		refused = &deadletter.RefusedError{Refused: b.Refusals}
	}
	if len(reasons) == 0 {
		return nil
	}
	return &shortfallError{fmt.Sprintf("coppice: bulk operation %d: %s", b.ID, strings.Join(reasons, "; ")), refused}
}

// shortfallError wraps the listed refusals without their text, which would give their number instead of the total.
type shortfallError struct {
	text    string
	refused error
}

func (e *shortfallError) Error() string { return e.text }
func (e *shortfallError) Unwrap() error { return e.refused }

// vanished returns how many entries of a finished retry, at least, left the dead-letter queue before their turn.
//
// Jobs includes the unselected dead letters of the entries' trees, so one large tree can hide many vanished entries. The entries that a
// filter never listed are a better bound, where Along counts all that were restored before their turn. It does not with Only or Detach.
func (b *Bulk) vanished() int64 {
	if b.Kind != KindRetry || b.State != StateDone {
		return 0
	}
	n := b.Matched - b.Jobs - b.Sums.Skipped - b.Refused - b.Failed
	if b.Filter != nil && !b.Options.Only && !b.Options.Detach {
		n = max(n, b.Matched-b.Done-b.Sums.Along-b.Sums.Skipped-b.Sums.Cancelled)
	}
	return max(n, 0)
}

func describeVanished(n int64) string {
	return fmt.Sprintf("it did not restore at least %d of its dead letters, which were purged or otherwise handled before their turn", n)
}

// explainVanished has a finished retry say if entries left before their turn, because its outcomes would look like a full success.
func (b *bulkRow) explainVanished() {
	if n := b.vanished(); n > 0 {
		b.Why = strings.TrimPrefix(b.Why+"; "+describeVanished(n), "; ")
	}
}
