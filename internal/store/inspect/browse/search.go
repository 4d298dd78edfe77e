package browse

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	sq "github.com/Masterminds/squirrel"

	"github.com/coppicehq/coppice/internal/store/base/idscan"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// The limits of one page, after which no further step starts.
const (
	maxSearchRows = 100_000
	searchTime    = 250 * time.Millisecond
	// ScanTime replaces both for a search with conditions, and for counts.
	ScanTime = time.Second
)

const (
	maxArgsTerms = 10
	maxTermBytes = 1_000
)

// Search selects jobs in any state. Package store documents the fields.
type Search struct {
	ID     tree.ID
	Queues []string
	Kinds  []string
	States []tree.State
	Tags   []string
	Args   []string
	Text   string
	Before tree.ID
	Limit  int
	Where  []string
}

func (s Search) hasTerms() bool { return s.Text != "" || len(s.Args) > 0 }

// Found is the result of [Find].
type Found struct {
	IDs       []tree.ID
	Next      tree.ID
	Examined  int
	Remaining int64 // see [idscan.Scan.Remaining]

	Unevaluated      int64   // the jobs down to Next that could not be evaluated
	UnevaluatedAbove []int64 // for each of IDs, how many of those are newer
}

// Find returns the ids of a page of matching jobs, newest first. It scans until the page is full or it reaches a limit.
func Find(ctx context.Context, db *pgdb.DB, s Search) (out Found, err error) {
	q, err := Query(ctx, db, s)
	if err == nil {
		out, err = find(ctx, db, q, jobsql.PageSize(s.Limit))
	}
	if err == nil && len(out.IDs) == 0 && s.Before == 0 && s.hasTerms() && len(s.Where) == 0 {
		err = checkSearchable(ctx, db, q)
	}
	return out, err
}

func find(ctx context.Context, db *pgdb.DB, q idscan.Query, limit int) (out Found, err error) {
	scan, err := idscan.Start(ctx, db, q)
	if err != nil {
		return out, err
	}
	maxRows, maxTime := maxSearchRows, searchTime
	if len(q.Where) > 0 {
		maxRows, maxTime = math.MaxInt, ScanTime
	}
	began := time.Now()
	all := scan.Remaining()
	for {
		got, err := scan.Matches(ctx)
		if err != nil {
			return Found{}, err
		}
		out.add(got, limit)
		if out.Next != got.Next || scan.Done() || out.Examined >= maxRows || time.Since(began) > maxTime {
			return out, nil
		}
		scan.Limit(int64(maxRows - out.Examined))
		if n := len(out.IDs); n > 0 { // read little more than the rest of the page needs at this rate
			scan.Limit(idscan.FirstSize + min((all-got.Remaining)/int64(n), math.MaxInt32)*int64(limit+1-n))
		}
	}
}

// add appends the result of a step. If the page overflows, it ends at its last job.
func (f *Found) add(got idscan.Matches, limit int) {
	f.Examined, f.Next, f.Remaining = f.Examined+got.Examined, got.Next, got.Remaining
	for _, id := range got.IDs {
		if len(f.IDs) == limit {
			f.Next, f.Unevaluated = f.IDs[limit-1], f.UnevaluatedAbove[limit-1]
			f.Remaining += int64(f.Next - cmp.Or(got.Next, got.IDs[len(got.IDs)-1]))
			return
		}
		newer, _ := slices.BinarySearchFunc(got.Unevaluated, id, func(a, b tree.ID) int { return cmp.Compare(b, a) })
		f.IDs, f.UnevaluatedAbove = append(f.IDs, id), append(f.UnevaluatedAbove, f.Unevaluated+int64(newer))
	}
	f.Unevaluated += int64(len(got.Unevaluated))
}

// Count counts all matches by a field.
func Count(ctx context.Context, db *pgdb.DB, s Search, field string) (sum idscan.Counts, err error) {
	by, err := idscan.ParseColumn(field, nil)
	if err != nil {
		return sum, err
	}
	q, err := Query(ctx, db, s)
	if err != nil {
		return sum, err
	}
	scan, err := idscan.Start(ctx, db, q)
	for err == nil && !scan.Done() {
		err = scan.Count(ctx, by, &sum)
	}
	return sum, err
}

// fixTimes makes relative times absolute. It reads the database's clock only if there are any.
func fixTimes(ctx context.Context, db *pgdb.DB, conditions []string) ([]string, error) {
	if fixed, err := where.Fix(conditions, time.Time{}); err != nil || slices.Equal(fixed, conditions) {
		return conditions, err
	}
	now, err := deadletter.Now(ctx, db)
	if err != nil {
		return nil, err
	}
	return where.Fix(conditions, now)
}

// Query returns the scan for all matches. Errors: [jobsql.ErrBadFilter].
func Query(ctx context.Context, db *pgdb.DB, s Search) (q idscan.Query, err error) {
	if err := s.Check(); err != nil {
		return q, err
	}
	if s.Where, err = fixTimes(ctx, db, s.Where); err != nil {
		return q, err
	}
	q.ID, q.Before = s.ID, s.Before
	q.Tables = pgdb.Column(tablesOf(s.States), func(name string) where.Table { return where.Table(name) })
	if s.States == nil || slices.Contains(s.States, tree.Cancelled) {
		q.Tables = append(q.Tables, where.DismissedJobs)
	}
	if s.States != nil { // a dismissed job counts as cancelled here, but its row says dead; the tables already decide about both
		s.States = append(slices.Clone(s.States), tree.Dead)
	}
	q.Filter = control.JobConditions(storetype.JobFilter{Queues: s.Queues, Kinds: s.Kinds, States: s.States, Tags: s.Tags})
	if s.hasTerms() {
		terms := where.Selection(pgdb.Column(s.Args, where.ArgsTerm))
		if s.Text != "" {
			terms = append(terms, where.ArgsText(s.Text))
		}
		q.Terms, q.TermsUnknown = terms.Matches(where.Jobs, "r"), sq.Expr(`NOT (`+jobsql.Visible("r.queue")+` AND ?)`, isPlaintext())
	}
	q.Where, err = where.Parse(s.Where)
	return q, err
}

// Check reports what is wrong with the search, or nil. Errors: [jobsql.ErrBadFilter].
func (s Search) Check() error {
	f := storetype.JobFilter{Queues: s.Queues, Kinds: s.Kinds, Tags: s.Tags}
	if err := cmp.Or(control.CheckTerms(f), checkStates(s.States)); err != nil {
		return err
	}
	switch {
	case s.ID < 0 || s.Before < 0:
		return fmt.Errorf("%w: the id and the cursor must not be negative", jobsql.ErrBadFilter)
	case len(s.Args) > maxArgsTerms:
		return fmt.Errorf("%w: %d terms for args; the limit is %d", jobsql.ErrBadFilter, len(s.Args), maxArgsTerms)
	}
	for _, term := range append([]string{s.Text}, s.Args...) {
		if len(term) > maxTermBytes {
			return fmt.Errorf("%w: a search term has %d bytes; the limit is %d", jobsql.ErrBadFilter, len(term), maxTermBytes)
		}
		if err := jobsql.CheckSearchTerm("search term", term); err != nil {
			return err
		}
	}
	_, err := where.Parse(s.Where)
	return err
}
