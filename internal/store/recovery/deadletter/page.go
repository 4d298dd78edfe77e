package deadletter

import (
	"cmp"
	"context"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// DefaultPage is the size of a [Page] without a limit.
const DefaultPage = 50

// Page selects a page of a list by the cursor that a user sees. dlq.Page documents the fields.
type Page struct {
	Cursor      string
	OldestFirst bool
	Limit       int
	Quick       bool
}

// Parse decodes the cursor, and bounds the limit. Errors: [ErrBadCursor].
func (p Page) Parse() (DeadPage, error) {
	after, err := ParseCursor(p.Cursor, p.OldestFirst)
	return DeadPage{After: after, OldestFirst: p.OldestFirst, Limit: min(cmp.Or(max(p.Limit, 0), DefaultPage), jobsql.MaxPage)}, err
}

// List is [DeadLetters] with their standings, and with the cursor of the next page, or "" if there is none.
func List(ctx context.Context, db *pgdb.DB, f DeadFilter, p Page) ([]DeadRow, string, error) {
	page, err := p.Parse()
	if err != nil {
		return nil, "", err
	}
	var searched *DeadKey
	if p.Quick {
		if f, searched, err = Search(ctx, db, f, page); err != nil {
			return nil, "", err
		}
	}
	entries, last, err := DeadLetters(ctx, db, f, page)
	if err != nil {
		return nil, "", err
	}
	standings, err := ReadStandings(ctx, db, pgdb.Column(entries, func(e DeadRow) tree.ID { return e.ID })...)
	if err != nil {
		return nil, "", err
	}
	for i, e := range entries {
		entries[i].Orphan, entries[i].PurgeAt = standings[e.ID].Orphan, standings[e.ID].PurgeAt
	}
	return entries, FormatCursor(cmp.Or(searched, last), p.OldestFirst), nil
}
