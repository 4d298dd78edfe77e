package dlq

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/twin"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// MaxPage is the size of the largest page of a list: 1,000. Larger limits are reduced to this.
const MaxPage = jobsql.MaxPage

// ErrBadCursor is wrapped by the error returned for a cursor that is malformed or was issued for the opposite
// sort order.
var ErrBadCursor = deadletter.ErrBadCursor

// Entry is one dead letter in a list.
type Entry struct {
	ID, RootID, ParentID tree.ID       // the job, its tree and its parent. ParentID is zero for a root.
	Kind, Queue          string        // the job's kind and queue
	Reason               tree.Reason   // why it died
	Fingerprint          string        // the [tree.Fingerprint] of Error. It is empty for a row that was inserted manually.
	Error                string        // the last error, if any, in at most [tree.MaxErrorBytes]
	FailedAt             time.Time     // when it died
	DeadFor              time.Duration // the time since FailedAt, by the database clock
	Attempt, MaxAttempts int           // the attempts started, and the attempts allowed
	Lost                 int           // how often a worker died while running it
	WorkerID             tree.WorkerID // the last worker to run it, or zero if unknown
	Version              string        // the application's version in its last attempt, or empty if unknown
	CreatedAt            time.Time     // when it was inserted
	DroppedKey           string        // its former dedup key, if any
	storetype.Counters                 // its children by state
	Tags                 []string      // the job's tags
	Subject, Origin      string        // as in [storetype.JobRow]
	Impact               tree.Impact   // likewise
	Kept                 bool          // whether it is exempt from retention
	Orphan               bool          // as in [Letter]
	PurgeAt              *time.Time    // likewise
}

// Page selects a page of a list. The zero value selects the newest 50 entries.
type Page struct {
	// Cursor is the value that List returned with the previous page, for the same filter and order. Leave it empty
	// for the first page.
	Cursor string
	// OldestFirst reverses the default order, which is newest first.
	OldestFirst bool
	// Limit is the page size, capped at MaxPage. Zero or less means 50.
	Limit int
	// Quick bounds the number of dead letters that are examined. The page may then be short or empty although more
	// match: continue until there is no next cursor.
	Quick bool
}

// Check validates the cursor and its sort order without querying the database. Errors: [ErrBadCursor].
func (p Page) Check() error {
	_, err := deadletter.ParseCursor(p.Cursor, p.OldestFirst)
	return err
}

// List returns one page of the dead letters that match f, ordered by time of death and then by id. next is the
// Cursor for the following page, or "" on the last page.
//
// A dead letter that exists throughout the listing is returned exactly once, regardless of concurrent changes.
// A filter on queue, fingerprint or time reads only the rows it returns. Other filters also scan rows that do
// not match, and a filter on tree, parent or ids rereads that whole set for every page.
//
// Errors: [ErrBadFilter], [ErrBadCursor].
func (l *Letters) List(ctx context.Context, f Filter, p Page) (entries []Entry, next string, err error) {
	rows, next, err := deadletter.List(ctx, l.db, f.internal(), deadletter.Page(p))
	return twin.Of[[]Entry](rows), next, err
}
