package runs

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/tree"
)

// maxCells ends a page early if its runs have many steps.
const maxCells = 6_000

// The causes of runs that no schedule started.
const (
	causeInsert scheduletype.Cause = "insert"
	causeLocal  scheduletype.Cause = "local"
)

// Run is one row of a grid: a tree, or ticks that have none. Its ID is zero unless it is among the last runs of a schedule.
// If it has no tick, ScheduledAt is when the first of its chain of reruns was inserted.
type Run struct {
	scheduletype.Run
	Root  *Root // nil: no tree was found
	Rerun bool

	Period   string         // the value of the schedule's date or time param
	Periods  string         // in its place, for ticks that did not run: a value or a range, by the current definition
	Recorded *period.Run    // nil: the tree is not that of a period
	Current  *period.Record // nil: another row has the outcome of its period

	Label string
	Steps []Step
}

// Tree returns the ID of the run's root, or zero if it never had one.
func (r Run) Tree() tree.ID {
	if r.State == schedule.RunSkipped {
		return 0
	}
	return r.JobID
}

// position orders runs: the latest tick first, and the trees of one tick oldest first. Its text is the cursor of a page.
type position struct{ micros, tree, record int64 }

const cursorFormat = "%d_%d_%d"

func (p position) String() string { return fmt.Sprintf(cursorFormat, p.micros, p.tree, p.record) }

func (p position) compare(o position) int {
	return cmp.Or(cmp.Compare(o.micros, p.micros), cmp.Compare(p.tree, o.tree), cmp.Compare(p.record, o.record))
}

func (r Run) position() position { return position{r.ScheduledAt.UnixMicro(), int64(r.Tree()), r.ID} }

// Merge joins a schedule's rows with the roots that were found, and sorts them so that reruns follow the run that they repeat.
func Merge(known []Run, roots []Root) []Run {
	list := slices.Clone(known)
	recorded := map[tree.ID]int{}
	for i, r := range list {
		recorded[r.Tree()] = i
	}
	began := map[tree.ID]time.Time{} // by original
	for _, root := range slices.SortedFunc(slices.Values(roots), func(a, b Root) int { return cmp.Compare(a.ID, b.ID) }) {
		began[root.Original] = cmp.Or(began[root.Original], root.CreatedAt)
		i, found := recorded[root.ID]
		if !found {
			i = len(list)
			list = append(list, Run{Run: root.asRecord(began[root.Original])})
		}
		if original, isKnown := recorded[root.Original]; isKnown { // the record of a trigger has the time of its request, and not its tick
			list[i].ScheduledAt, list[i].Through = list[original].ScheduledAt, list[original].Through
		}
		list[i].Root = &root
		list[i].Rerun = list[i].Rerun || root.Original != root.ID
	}
	slices.SortFunc(list, func(a, b Run) int { return a.position().compare(b.position()) })
	for i := 1; i < len(list); i++ { // a backfill may repeat a run that it no longer knows
		r, before := &list[i], list[i-1]
		r.Rerun = r.Rerun || r.Cause == schedule.CauseBackfill && before.Tree() != 0 && before.ScheduledAt.Equal(r.ScheduledAt)
	}
	return list
}

// asRecord describes a root as a schedule would. at takes the place of a missing tick.
func (r Root) asRecord(at time.Time) scheduletype.Run {
	cause := causeInsert
	if tick, err := time.Parse(time.RFC3339Nano, r.Tick); err == nil {
		at, cause = tick, scheduletype.Cause(r.Cause)
	} else if IsLocal(r.Queue) {
		cause = causeLocal
	}
	return scheduletype.Run{
		ScheduledAt: at.UTC(), Through: at.UTC(), Ticks: 1, Cause: cause, State: scheduletype.RunState(r.State), JobID: r.ID, StartedAt: r.CreatedAt,
	}
}

// Page returns up to limit runs of a sorted list that follow a cursor, and the cursor of the next page if there is one.
func Page(list []Run, cursor string, limit int) (page []Run, next string, err error) {
	var after position
	if cursor != "" {
		if _, err := fmt.Sscanf(cursor, cursorFormat, &after.micros, &after.tree, &after.record); err != nil || after.String() != cursor {
			return nil, "", fmt.Errorf("%w: the cursor is not from an earlier page of runs", jobsql.ErrBadFilter)
		}
	}
	var cells, steps int
	for _, r := range list {
		if cursor != "" && r.position().compare(after) <= 0 {
			continue
		}
		if len(page) == jobsql.PageSize(limit) || cells >= maxCells {
			return page, page[len(page)-1].position().String(), nil
		}
		page = append(page, r)
		if r.Root != nil {
			steps = min(r.Root.Children, maxColumns)
		}
		if r.Root != nil || r.Recorded != nil { // an expired run is taken to have as many steps as the one above it
			cells += steps
		}
	}
	return page, "", nil
}
