package store

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/tree"
)

// JobSearch selects jobs in any state. The zero value selects all.
type JobSearch struct {
	ID     tree.ID      // only this job; zero: any
	Queues []string     // one of these; nil: any
	Kinds  []string     // likewise
	States []tree.State // likewise; a dismissed job counts as cancelled
	Tags   []string     // all of these
	// Args has up to 10 terms of up to 1,000 bytes, which must all match. "a.b=value" matches the value, or an array that
	// contains it, under those keys of the args. Any other term is like Text.
	Args   []string
	Text   string   // a substring of the args' JSON, in any letter case
	Before tree.ID  // the Next of the previous page; zero: from the newest
	Limit  int      // 1 to [MaxPage]; zero: [DefaultPage]
	Where  []string // conditions such as "result.rows>=10000" (docs/reference/selecting.md), which must all hold
}

// SearchResult is the result of [Store.SearchJobs].
type SearchResult struct {
	Jobs []JobSummary
	Next tree.ID // all jobs down to this id have been searched; zero: all jobs have
	// Examined is the number of jobs that this call read. With Where, it omits those that a kind, a time or the like rules out.
	Examined int
	// Unevaluated counts the jobs between Before and Next that might match, but whose data is hidden, is encrypted or was not kept.
	Unevaluated int64
	Remaining   int64 // about how many ids are left to search, as a measure of progress
}

// SearchJobs finds live, dead, dismissed and finished jobs, newest first. A page may be short or empty although another follows:
// a call stops after about a second or, without Where, after 100,000 jobs or a quarter of a second. In a redacted store, the args
// of hidden queues never match. Errors: [ErrBadFilter].
func (s *Store) SearchJobs(ctx context.Context, search JobSearch) (SearchResult, error) {
	found, err := browse.Find(ctx, s.db, browse.Search(search))
	if err != nil {
		return SearchResult{}, fmt.Errorf("search jobs: %w", err)
	}
	rows, err := s.Summaries(ctx, found.IDs)
	return SearchResult{rows, found.Next, found.Examined, found.Unevaluated, found.Remaining}, err
}
