package summary

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/backlog"
	"github.com/coppicehq/coppice/internal/util/human"
)

// Group says once what several problems of one type have in common.
type Group struct {
	Type           string
	NeedsAttention bool
	Names          []string // of the queues or schedules, in the order of the problems
	Fact, Advice   string   // for people
	Command        []string
}

// Text describes the group in one line.
func (g Group) Text() string {
	return fmt.Sprintf("%s (%s); %s", g.Fact, FirstNames(g.Names), g.Advice)
}

// FirstNames lists a few names, and counts the others.
func FirstNames(names []string) string {
	const shown = 3
	if len(names) <= shown+1 {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %s more", strings.Join(names[:shown], ", "), human.Count(len(names)-shown))
}

// Groups are the groups of a status, at most one of each type.
type Groups []Group

// Covers reports whether a group stands for a problem.
func (groups Groups) Covers(p Problem) bool {
	return p.canJoinGroup() && slices.ContainsFunc(groups, func(g Group) bool { return g.Type == p.Type })
}

// canJoinGroup is false for a problem that has an explanation of its own, such as an operator's move or hold.
func (p *Problem) canJoinGroup() bool {
	switch p.Type {
	case NoWorker:
		return !strings.HasPrefix(p.Queue, backlog.LocalRunPrefix) && (p.Change == nil || p.Change.Action == "restore")
	case BlockedSchedule:
		return !p.details.Repeats && (p.Change == nil || p.Change.RootID == 0)
	case MissingPeriods:
		return !p.details.Repeats
	}
	return true
}

// GroupProblems groups all problems of a status, including those that it does not list. The result is incomplete if an unlisted
// problem is in no group, or if not all jobs were examined.
func GroupProblems(s *Status) (groups Groups, incomplete bool) {
	all, unexamined := AllProblems(s)
	// Problems that each need their own command are grouped only when there are too many to read.
	smallest := map[string]int{NoWorker: 2, NoScheduler: 2, BlockedSchedule: 3, MissingPeriods: 6, DifferentFiles: 4, UndeclaredPipeline: 4}
	if len(s.OverdueSchedules) > 1 { // no backfill runs before a scheduler does
		smallest[MissingPeriods] = 2
	}
	for _, problemType := range ProblemTypes() {
		members := slices.DeleteFunc(slices.Clone(all), func(p Problem) bool { return p.Type != problemType || !p.canJoinGroup() })
		if n, ok := smallest[problemType]; ok && len(members) >= n {
			groups = append(groups, newGroup(members))
		}
	}
	return groups, unexamined || slices.ContainsFunc(s.unlisted, func(p Problem) bool { return !groups.Covers(p) })
}

func newGroup(members []Problem) Group {
	g := Group{Type: members[0].Type}
	var total Count
	var longest time.Duration
	for _, p := range members {
		name := p.Schedule
		if g.Type == NoWorker {
			name = p.Queue
		}
		g.Names = append(g.Names, name)
		g.NeedsAttention = g.NeedsAttention || p.NeedsAttention
		total = Count{total.N + p.Count.N, total.AtLeast || p.Count.AtLeast}
		longest = max(longest, p.Wait)
	}
	n := human.Count(len(members))
	switch g.Type {
	case NoWorker:
		g.Fact = fmt.Sprintf("%s queues have %s due and no worker", n, plural(total, "job"))
		g.Advice = "start one, or move the jobs"
		g.Command = []string{"queue", "list"}
	case NoScheduler:
		g.Fact = n + " schedules are overdue because no scheduler is running them"
		g.Advice = fmt.Sprintf("they have waited up to %s; start %s", human.Duration(longest), schedulersOf(members)) + undeclaredAmong(members)
		g.Command = []string{"schedule", "list"}
	case UndeclaredPipeline:
		g.Fact = n + " pipelines are no longer declared by any worker"
		g.Advice = "start coppice work with their files, or delete the schedules of those that are retired or renamed"
		g.Command = []string{"schedule", "list"}
	case DifferentFiles:
		g.Fact = "the workers of " + n + " pipelines have different files"
		g.Advice = olderFilesOf(members) + "give all workers the same files, and reload or restart them"
		g.Command = []string{"worker", "list"}
	case BlockedSchedule:
		g.Fact = n + " schedules start nothing while their runs are unfinished"
		if slices.ContainsFunc(members, func(p Problem) bool { return p.Tree == 0 }) {
			g.Fact += ", their workers are draining or they have paused themselves"
		}
		g.Advice = "begin with that of " + members[0].Schedule
		g.Command = members[0].Command
	case MissingPeriods:
		g.Fact = fmt.Sprintf("%s schedules have %s", n, plural(total, "missing period"))
		g.Advice = `see what would make them up with "coppice schedule backfill NAME --missing --dry-run"`
		g.Command = []string{"schedule", "list", "--missing"}
	}
	return g
}

// undeclaredAmong returns a clause on the overdue schedules that are pipelines without a worker, if there are any.
func undeclaredAmong(overdue []Problem) string {
	var names []string
	for _, p := range overdue {
		if p.Cause == causeUndeclared {
			names = append(names, p.Schedule)
		}
	}
	if names == nil {
		return ""
	}
	return "; no worker declares " + FirstNames(names) + ", so delete the schedule of any that is retired"
}

// olderFilesOf returns a clause that names the workers with older or missing files, unless they are hidden.
func olderFilesOf(different []Problem) string {
	var ids []int64
	for _, p := range different {
		for _, id := range p.Workers {
			ids = append(ids, int64(id))
		}
	}
	if ids == nil {
		return ""
	}
	names := pgdb.Column(pgdb.SortedUnique(ids), func(id int64) string { return strconv.FormatInt(id, 10) })
	return "they are older or missing on " + listWorkers(names) + "; "
}

// schedulersOf names the programs that would run overdue schedules.
func schedulersOf(overdue []Problem) string {
	var owners []string
	for _, p := range overdue {
		if p.owner != "" {
			owners = append(owners, p.owner)
		}
	}
	slices.Sort(owners)
	switch owners = slices.Compact(owners); len(owners) {
	case 0: // any scheduler runs those that no program declares
		return `"coppice schedule run"`
	case 1:
		return owners[0]
	}
	return "the programs that declare them"
}
