package ops

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Page is a page of a list that each node orders by id.
type Page[Row any, ID ~int64] struct {
	Rows   []Row
	Next   ID     // where one node's list continues; zero: this is the last page
	Cursor string // replaces Next if the list spans nodes, because one id cannot say where each of them continues

	LeftOut view.LeftOut // on the first page of a list of jobs, trees or signals
}

// positions is a parsed [Page.Cursor]: the id at which each node continues. A node without one starts at its beginning.
type positions map[int]int64

// listEnd is the position of a node that has no more rows.
const listEnd = -1

func (p positions) String() string {
	return strings.Join(pgdb.Column(slices.Sorted(maps.Keys(p)), func(node int) string { return fmt.Sprintf("%d:%d", node, p[node]) }), ",")
}

func parsePositions(cursor string) (positions, error) {
	p := positions{}
	if cursor == "" {
		return p, nil
	}
	for part := range strings.SplitSeq(cursor, ",") {
		number, id, _ := strings.Cut(part, ":")
		node, badNode := strconv.Atoi(number)
		at, badID := strconv.ParseInt(id, 10, 64)
		if badNode != nil || badID != nil || node < 1 || at < listEnd {
			return nil, fmt.Errorf("%w: expected the cursor of the previous page", dlq.ErrBadCursor)
		}
		p[node] = at
	}
	return p, nil
}

// idList describes a request for a [Page].
type idList[Filter, Row any, ID ~int64] struct {
	limit       int
	within      []tree.ID // the jobs or trees to which the filter keeps; empty: any
	polled      bool      // the list has no end
	newestFirst bool

	read func(*store.Store, context.Context, Filter) (rows []Row, next ID, err error)
	from func(*Filter) *ID         // the field for the Next of the previous page
	key  func(Row) (ID, time.Time) // the time orders the rows of different nodes
}

func (l idList[Filter, Row, ID]) compare(a, b Row) int {
	if l.newestFirst {
		a, b = b, a
	}
	_, first := l.key(a)
	_, second := l.key(b)
	return first.Compare(second)
}

// page reads from one node if no other can have rows, and otherwise from all.
func (l idList[Filter, Row, ID]) page(ctx context.Context, s *Session, f Filter, cursor string) (out Page[Row, ID], err error) {
	spans, err := cluster.Is(ctx, s.db())
	if spans && len(slices.Compact(pgdb.Column(l.within, cluster.NumberOf[tree.ID]))) == 1 {
		var node cluster.Node
		node, err = cluster.ByID(ctx, s.db(), l.within[0])
		s, spans = s.On(node), false
	}
	switch {
	case err != nil:
		return out, err
	case spans && *l.from(&f) != 0:
		return out, fmt.Errorf("%w: an ID cannot continue a list that spans nodes; pass next_cursor of the previous page as the cursor",
			dlq.ErrBadCursor)
	case spans:
		return l.mergedPage(ctx, s, f, cursor)
	case cursor != "":
		return out, fmt.Errorf("%w: this list does not span nodes, so it continues at an ID", dlq.ErrBadCursor)
	}
	out.Rows, out.Next, err = l.read(s.Store, ctx, f)
	return out, s.Node.Wrap(err)
}

// mergedPage leaves the position of a node that is down as it is, so later pages have its rows once it is back.
func (l idList[Filter, Row, ID]) mergedPage(ctx context.Context, s *Session, f Filter, cursor string) (out Page[Row, ID], err error) {
	at, err := parsePositions(cursor)
	if err != nil {
		return out, err
	}
	type part struct {
		node int
		rows []Row
		next ID
	}
	parts, err := Each(ctx, s, func(node *Session) (p part, err error) {
		p.node = node.Node.Number
		if l.polled || at[p.node] != listEnd {
			own := f
			*l.from(&own) = ID(at[p.node])
			p.rows, p.next, err = l.read(node.Store, ctx, own)
		}
		return p, err
	})
	if err != nil {
		return out, err
	}
	rows, taken := mergePages(pgdb.Column(parts, func(p part) []Row { return p.rows }), jobsql.PageSize(l.limit), l.compare)
	for i, p := range parts {
		switch n := taken[i]; {
		case n < len(p.rows):
			out.Next, _ = l.key(rows[len(rows)-1])
			if n > 0 {
				last, _ := l.key(p.rows[n-1])
				at[p.node] = int64(last)
			}
		case p.next != 0 || l.polled:
			at[p.node], out.Next = int64(p.next), max(out.Next, p.next)
		default:
			at[p.node] = listEnd
		}
	}
	if out.Next != 0 || l.polled {
		out.Cursor = at.String()
	}
	out.Rows = rows
	return out, nil
}
