package bulk

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/human"
)

// Shortfall says what part of its selection an operation has left undone so far, or returns "". It has only counts, so anyone who may
// see the operation may read it.
func Shortfall(b *Bulk) string {
	var reasons []string
	switch b.State {
	case StateStopped:
		reasons = append(reasons, "it stopped")
	case StateCancelled:
		reasons = append(reasons, "it was cancelled")
	case StateDone: // without a pace, everything is restored before the first job has ended
		if o := b.Outcomes; o != nil && b.Stop != nil {
			if why := b.Stop.exceededBy(o.Died, o.Completed+o.Died+o.Cancelled); why != "" {
				reasons = append(reasons, "it had restored everything before it could stop: "+why)
			}
		}
	}
	if b.Failed > 0 {
		reasons = append(reasons, fmt.Sprintf("the database rejected %d of its entries", b.Failed))
	}
	own, _ := b.shortfallsOfKind()
	return strings.Join(append(reasons, own...), "; ")
}

// shortfallsOfKind returns the reasons that depend on what the operation does, and the listed refusals that are among them.
func (b *Bulk) shortfallsOfKind() (reasons []string, failing []deadletter.Refusal) {
	switch {
	case b.Kind == KindRetry:
		t := b.tally()
		return append(t.Shortfalls(), b.unfinishedJobs()...), t.Failing()
	case b.Rerun != nil:
		return b.rerunShortfalls()
	case b.Refused > 0:
		return []string{fmt.Sprintf("it refused %d of its entries", b.Refused)}, b.Refusals
	}
	return nil, nil
}

// Err returns an error if the operation has a [Shortfall], with an example. dlq.Bulk documents the cases. b may be nil.
func (b *Bulk) Err() error {
	if b == nil {
		return nil
	}
	text := Shortfall(b)
	if text == "" {
		return nil
	}
	if b.State == StateStopped {
		text = strings.Replace(text, "it stopped", "it stopped: "+b.Why, 1)
	}
	if len(b.Failures) > 0 {
		text += fmt.Sprintf("; for example, job %d: %s", b.Failures[0].ID, b.Failures[0].Error)
	}
	var refused error
	if _, failing := b.shortfallsOfKind(); len(failing) > 0 {
		text += "; for example, " + failing[0].String()
		refused = &deadletter.RefusedError{Refused: failing}
	}
	return &ShortfallError{fmt.Sprintf("coppice: bulk operation %d: %s", b.ID, text), refused}
}

// ShortfallError wraps the listed refusals without their text, which would give their number instead of the total.
type ShortfallError struct {
	text    string
	Refused error // nil: none
}

func (e *ShortfallError) Error() string { return e.text }
func (e *ShortfallError) Unwrap() error { return e.Refused }

// tally is that of a retry. Until it is done, it may still restore a named entry.
func (b *Bulk) tally() deadletter.Tally {
	return deadletter.Tally{
		Named: b.Filter == nil && b.State == StateDone, Restored: b.Jobs, Skipped: b.Sums.Skipped, Cancelled: b.Sums.Cancelled,
		Lost: max(0, b.vanished()-b.Sums.Handled), RefusedBy: b.RefusedBy, Refusals: b.Refusals,
	}
}

// unfinishedJobs is the shortfall of a retry whose caller has waited for the outcomes.
func (b *Bulk) unfinishedJobs() []string {
	o := b.Outcomes
	if !b.waited || o == nil || o.Died+o.Cancelled+o.Live == 0 {
		return nil
	}
	return []string{human.Plural(o.Died+o.Cancelled+o.Live, "job") + " did not complete"}
}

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

// untracedSQL counts up to $2 selected jobs of the retry $1 that are stored nowhere. It uses the primary keys and history_id, without locks.
const untracedSQL = `SELECT count(*) FROM (
	SELECT FROM (SELECT unnest(ids) AS id FROM {s}.job_bulk_entries WHERE bulk_id = $1::bigint
		UNION ALL SELECT unnest(ids) FROM {s}.bulks WHERE id = $1::bigint) u
	WHERE (SELECT true FROM {s}.jobs WHERE id = u.id UNION ALL SELECT true FROM {s}.dead_jobs WHERE id = u.id
		UNION ALL SELECT true FROM {s}.dismissed_jobs WHERE id = u.id UNION ALL SELECT true FROM {s}.history WHERE id = u.id LIMIT 1) IS NULL
	LIMIT $2::bigint) untraced`

// maxTraced is the largest selection that untracedSQL searches, which takes about a second.
const maxTraced = 100_000

// traceVanished finds out, as a retry ends, what became of the entries that left before their turn. If a colleague has retried, completed
// or dismissed them, nothing is lost. Those that cannot be found count as lost, even if they have only completed without a history.
// The retry says so in either case, because its outcomes would look like a full success.
func (b *bulkRow) traceVanished(ctx context.Context, db *pgdb.DB, tx pgx.Tx) error {
	n := b.vanished()
	if n == 0 {
		return nil
	}
	why := fmt.Sprintf("it did not restore at least %d of its dead letters, which were purged or otherwise handled before it reached them", n)
	b.Why = strings.TrimPrefix(b.Why+"; "+why, "; ")
	if b.Matched > maxTraced {
		return nil
	}
	var untraced int64
	err := tx.QueryRow(ctx, db.SQL(untracedSQL), int64(b.ID), n).Scan(&untraced)
	b.Sums.Handled = n - untraced
	return err
}
