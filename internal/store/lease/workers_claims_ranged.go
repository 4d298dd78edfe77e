package lease

import (
	"context"
	"math"
	"time"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// A search of a worker's claims that takes too long is repeated in ranges of ids. These begin at firstSpan ids, double
// after one that takes less than fastRange, and are halved after a cancellation.
const (
	firstSpan = 1 << 18
	fastRange = 100 * time.Millisecond
)

// rangedSearch is the progress of such a search. It goes from the newest id down, because most dead entries are those of
// recent jobs.
type rangedSearch struct {
	worker tree.WorkerID
	beat   time.Time // for a rescue: the worker's last heartbeat; a later one invalidates the search
	top    int64     // the newest id when it began
	upTo   int64     // the ids above this have been searched
	span   int64     // ids in the next range; 0: it has not begun
	found  []Claim   // ascending
}

// searchRanges continues a search until it ends, or has spent the server time in budget, which it reduces. patience is
// the timeout for each transaction.
func searchRanges(ctx context.Context, db *pgdb.DB, r *rangedSearch, patience time.Duration, budget *time.Duration) error {
	if r.span == 0 {
		soon, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		top := pgdb.Step{SQL: db.SQL(`SELECT coalesce(pg_sequence_last_value({seq}), 1)`), Rows: pgdb.ScanValue(&r.top)}
		if err := db.Batch(soon, pgdb.TxOptions{Plan: pgdb.FreePlan}, top); err != nil {
			return err
		}
		r.upTo, r.span = math.MaxInt64, firstSpan
	}
	for r.upTo > math.MinInt64 {
		if *budget <= 0 {
			return pgdb.ErrSearchUnfinished
		}
		after := min(r.top, r.upTo) - r.span
		if after <= 0 {
			after, r.span = math.MinInt64, min(r.top, r.upTo)
		}
		found, took, err := claimsBetween(ctx, db, r.worker, after, r.upTo, patience)
		switch {
		case err == nil:
			r.found, r.upTo = append(found, r.found...), after
			if took < fastRange && r.span < r.top/2 {
				r.span *= 2
			}
		case pgdb.IsStatementCancelled(err) && r.span > 1:
			r.span, took = r.span/2, slowSearch
		default:
			return err
		}
		*budget -= took
	}
	return nil
}
