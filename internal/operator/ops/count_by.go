package ops

import (
	"cmp"
	"context"
	"slices"
	"time"

	sq "github.com/Masterminds/squirrel"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/idscan"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Source returns the scan for all rows of a list on one node.
type Source func(context.Context, *pgdb.DB) (idscan.Query, error)

// SearchSource is the source of [Session.SearchJobs].
func SearchSource(f browse.Search) Source {
	return func(ctx context.Context, db *pgdb.DB) (idscan.Query, error) { return browse.Query(ctx, db, f) }
}

// DeadSource is the source of [Session.DeadLetters] or [Session.DismissedLetters].
func DeadSource(f deadletter.DeadFilter, dismissed bool) Source {
	if dismissed {
		f = deadletter.OfDismissed(f)
	}
	return func(ctx context.Context, db *pgdb.DB) (idscan.Query, error) { return deadletter.ScanQuery(ctx, db, f) }
}

// LiveSource is the source of [Session.LiveJobs].
func LiveSource(f storetype.JobFilter) Source { return jobSource(f, nil, where.Jobs) }

// TreeSource is the source of [Session.Trees]. The flags are those of [store.TreeFilter].
func TreeSource(f storetype.JobFilter, finished, incomplete bool) Source {
	roots := sq.And{sq.Expr(`r.parent_id IS NULL AND r.round > 0`)}
	switch {
	case f.Stalled:
		f.Stalled = false
		return jobSource(f, append(roots, sq.Expr(control.HasStalledJob)), where.Jobs)
	case incomplete:
		return jobSource(f, append(roots, sq.Expr(control.IsIncomplete)), where.History)
	case finished:
		return jobSource(f, roots, where.Jobs, where.DeadJobs, where.History)
	}
	return jobSource(f, roots, where.Jobs, where.DeadJobs)
}

func jobSource(f storetype.JobFilter, also sq.And, tables ...where.Table) Source {
	selection, err := where.Parse(f.Where)
	f.Where = nil
	q := idscan.Query{Tables: tables, Filter: slices.Concat(also, control.JobConditions(f)), Where: selection}
	return func(context.Context, *pgdb.DB) (idscan.Query, error) { return q, err }
}

// nodeScan is a scan on one node.
type nodeScan struct {
	*idscan.Scan
	node  *Session
	where where.Selection
}

// cursorKey returns the session's key in [positions], in which a single server counts as the first node.
func (s *Session) cursorKey() int { return max(s.Node.Number, 1) }

func (s *Session) startScans(ctx context.Context, source Source, at positions) ([]nodeScan, error) {
	return Each(ctx, s, func(node *Session) (nodeScan, error) {
		q, err := source(ctx, node.db())
		if err != nil {
			return nodeScan{}, err
		}
		if q.Before = tree.ID(at[node.cursorKey()]); q.Before == listEnd {
			q.Tables = nil
		}
		scan, err := idscan.Start(ctx, node.db(), q)
		return nodeScan{scan, node, q.Where}, err
	})
}

func remainingIDs(scans []nodeScan) (n int64) {
	for _, scan := range scans {
		n += scan.Remaining()
	}
	return n
}

// CountRequest asks for the rows of a list to be counted by a field.
type CountRequest struct {
	Source Source        // the list
	By     idscan.Column // the field
	Limit  int           // of the values; zero: the default page size
	Cursor string        // the Next of the previous part

	// Progress is told how many ids are left, until all are counted. Without it, a call counts for about a second, and may
	// return only a part.
	Progress func(remaining int64)
}

// CountBy counts on all nodes, one after another.
func (s *Session) CountBy(ctx context.Context, r CountRequest) (out view.FieldCounts, err error) {
	at, err := parsePositions(r.Cursor)
	if err != nil {
		return out, err
	}
	scans, err := s.startScans(ctx, r.Source, at)
	if err == nil && r.Cursor == "" {
		err = s.review(ctx, scans[0].where, r.Source, true)
	}
	if err != nil {
		return out, err
	}
	var sum idscan.Counts
	began, more := time.Now(), true
	for _, scan := range scans {
		for more && !scan.Done() {
			if r.Progress != nil {
				r.Progress(remainingIDs(scans))
			}
			if err := scan.Count(ctx, r.By, &sum); err != nil {
				return out, scan.node.Node.Wrap(err)
			}
			more = r.Progress != nil || time.Since(began) < browse.ScanTime
		}
		at[scan.node.cursorKey()] = int64(cmp.Or(scan.Next(), listEnd))
	}
	sum.Truncate(jobsql.PageSize(r.Limit))
	out = view.NewFieldCounts(r.By.String(), sum)
	if out.Remaining = remainingIDs(scans); out.Remaining > 0 {
		out.Next = at.String()
	}
	return out, nil
}
