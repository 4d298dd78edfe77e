package dlq

import (
	"context"

	"github.com/coppicehq/coppice/store"
)

// Page sizes of [Letters.List].
const (
	DefaultPage = 50            // used when the limit is zero or less
	MaxPage     = store.MaxPage // larger limits are reduced to this
)

// ErrBadFilter is wrapped by the error returned for an invalid [Filter]. The message gives the reason.
var ErrBadFilter = store.ErrBadFilter

// Filter selects the dead letters that match every field that is set. The zero value matches all of them. See
// [store.DeadFilter] for the fields.
type Filter = store.DeadFilter

// Entry is one dead letter in a list.
type Entry = store.DeadRow

// Letters provides access to a store's dead-letter queue. It is safe for concurrent use.
type Letters struct {
	store *store.Store
}

// New returns a Letters for st, which must not be nil. It does not need to be closed.
func New(st *store.Store) *Letters { return &Letters{store: st} }

// Page selects a page of a list. The zero value selects the newest [DefaultPage] entries.
type Page struct {
	// Cursor is the value that List returned with the previous page, for the same filter and order. Leave it empty
	// for the first page.
	Cursor string
	// OldestFirst reverses the default order, which is newest first.
	OldestFirst bool
	// Limit is the page size, capped at MaxPage. Zero or less means DefaultPage.
	Limit int
}

// Check validates the cursor and its sort order without querying the database. Errors: [ErrBadCursor].
func (p Page) Check() error {
	_, err := parseCursor(p.Cursor, p.OldestFirst)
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
	limit := p.Limit
	if limit <= 0 {
		limit = DefaultPage
	}
	after, err := parseCursor(p.Cursor, p.OldestFirst)
	if err != nil {
		return nil, "", err
	}
	entries, last, err := l.store.DeadLetters(ctx, f, store.DeadPage{
		After: after, OldestFirst: p.OldestFirst, Limit: min(limit, MaxPage),
	})
	if err != nil {
		return nil, "", err
	}
	return entries, formatCursor(last, order(p.OldestFirst)), nil
}
