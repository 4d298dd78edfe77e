package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/advice"
	"github.com/coppicehq/coppice/internal/store/inspect/summary"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/upkeep/membership"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// statusListed is how many incomplete trees a status lists.
const statusListed = 10

// Status is the status of the nodes that could be reached.
type Status struct {
	*summary.Status
	MissingNodes []string
	checkers     []advice.Checker // one for each node
}

// CheckRetry judges a retry by filter that the status would suggest.
func (s Status) CheckRetry(ctx context.Context, retry []string) advice.Verdict {
	if len(s.MissingNodes) > 0 {
		return advice.Unplanned(retry, "a node is down")
	}
	return advice.CheckOnAll(ctx, s.checkers, retry)
}

// View returns the JSON shape, in which a missing node needs attention.
func (s Status) View() view.Status {
	out := view.NewStatus(s.Status)
	out.MissingNodes, out.NeedsAttention = s.MissingNodes, out.NeedsAttention || len(s.MissingNodes) > 0
	return out
}

// nodeStatus is one node's part of a [Status].
type nodeStatus struct {
	*summary.Status
	node     int
	checker  advice.Checker
	leases   map[workerProcess]int
	settings map[string]string
	created  map[tree.ID]time.Time // of IncompleteRoots
}

// readForMerge reads what only a cluster's status needs.
func (p *nodeStatus) readForMerge(ctx context.Context, node *Session, queues []string) (err error) {
	if p.leases, err = node.leases(ctx, queues); err != nil {
		return err
	}
	if p.created, err = summary.RootsCreated(ctx, node.db(), p.IncompleteRoots); err != nil {
		return err
	}
	p.settings, err = membership.ReadSettings(ctx, node.db(), queues, store.MaxPage)
	return err
}

// Status is [dlq.Letters.Status] for all nodes. Nil queues means all.
func (s *Session) Status(ctx context.Context, queues []string) (out Status, err error) {
	if ctx, err = s.Classify(ctx); err != nil {
		return out, err
	}
	parts, err := Each(ctx, s, func(node *Session) (p nodeStatus, err error) {
		p.node, p.checker = node.Node.Number, advice.Checker{DB: node.db(), Queues: queues}
		if p.Status, err = summary.Read(ctx, node.db(), queues, summary.MaxRows); err == nil && node != s {
			err = p.readForMerge(ctx, node, queues)
		}
		return p, err
	})
	if err != nil {
		return out, err
	}
	out.checkers = pgdb.Column(parts, func(p nodeStatus) advice.Checker { return p.checker })
	if parts[0].leases == nil { // a single server
		out.Status = parts[0].Status
		return out, nil
	}
	causes, err := s.Causes(ctx, deadletter.DeadFilter{Queues: queues}, summary.MaxCauses) // a cause may be large only in total
	if err != nil {
		return out, err
	}
	out.MissingNodes = pgdb.Column(s.missing(), cluster.Node.String)
	out.Status = &summary.Status{
		At: parts[0].At, DeadLetters: causes.Total, Causes: causes.Causes, MoreCauses: causes.More || causes.Other > 0,
		PausedBy: map[string]string{}, Workers: countWorkers(parts),
	}
	problems, unexamined := mergeProblems(parts, len(parts)+len(out.MissingNodes))
	summary.ListProblems(out.Status, problems, unexamined)
	created := map[tree.ID]time.Time{}
	for _, p := range parts {
		addStatus(out.Status, p)
		maps.Copy(created, p.created)
		if differing := membership.Differences(p.settings, parts[0].settings); differing != "" {
			out.Problems = append(out.Problems, summary.Problem{
				Type: summary.UnevenSettings, NeedsAttention: true, Command: []string{"audit"},
				Text: fmt.Sprintf("nodes %d and %d differ in %s; repeat the last change, to store it on all nodes", parts[0].node, p.node, differing),
			})
		}
	}
	out.IncompleteRoots, _ = mergePages(pgdb.Column(parts, func(p nodeStatus) []tree.ID { return p.IncompleteRoots }), statusListed,
		func(a, b tree.ID) int { return created[b].Compare(created[a]) })
	out.Bulks, err = s.wholeBulks(ctx, out.Bulks)
	return out, err
}

// wholeBulks replaces the nodes' parts of bulk operations with their sums: unfinished ones first, then the newest.
func (s *Session) wholeBulks(ctx context.Context, parts []bulk.Bulk) ([]bulk.Bulk, error) {
	var unfinished, ended []bulk.Bulk
	slices.SortFunc(parts, func(a, b bulk.Bulk) int { return b.StartedAt.Compare(a.StartedAt) })
	parts = mergeByKey([][]bulk.Bulk{parts}, func(b bulk.Bulk) dlqtype.BulkID { return b.ID }, func(*bulk.Bulk, bulk.Bulk) {})
	for _, part := range parts {
		switch b, err := bulk.Get(ctx, s.db(), part.ID); {
		case errors.Is(err, bulk.ErrNoBulk): // it has been purged since
		case err != nil:
			return nil, err
		case b.State.Ended():
			ended = append(ended, *b)
		default:
			unfinished = append(unfinished, *b)
		}
	}
	all := slices.Concat(unfinished, ended)
	return all[:min(len(all), summary.MaxBulks)], nil
}

func addStatus(sum *summary.Status, p nodeStatus) {
	for total, c := range map[*summary.Count]summary.Count{
		&sum.DeathsPerMinute: p.DeathsPerMinute, &sum.StalledTrees: p.StalledTrees, &sum.Orphans: p.Orphans, &sum.OrphanTrees: p.OrphanTrees,
		&sum.HeldTrees: p.HeldTrees, &sum.IncompleteTrees: p.IncompleteTrees, &sum.WaitingSignals: p.WaitingSignals,
	} {
		*total = addStatusCounts(*total, c)
	}
	for all, names := range map[*[]string][]string{
		&sum.PausedQueues: p.PausedQueues, &sum.OverdueSchedules: p.OverdueSchedules,
		&sum.FailingSchedules: p.FailingSchedules, &sum.PausedSchedules: p.PausedSchedules,
	} {
		*all = pgdb.Union(*all, names)
	}
	for _, c := range sum.Causes {
		if cluster.NumberOf(c.Sample) == p.node && slices.Contains(p.DiedAgain, c.ID) {
			sum.DiedAgain = append(sum.DiedAgain, c.ID)
		}
	}
	sum.SupersededTrees, sum.SupersededLetters = append(sum.SupersededTrees, p.SupersededTrees...), sum.SupersededLetters+p.SupersededLetters
	for id, n := range p.SupersededCauses {
		if sum.SupersededCauses == nil {
			sum.SupersededCauses = map[string]int64{}
		}
		sum.SupersededCauses[id] += n
	}
	summary.MergeSuccessor(sum, p.Status)
	summary.MergeExplained(sum, p.Status)
	for id, n := range summary.GivenUp(p.Status) {
		summary.AddGivenUp(sum, id, n)
	}
	maps.Copy(sum.PausedBy, p.PausedBy)
	sum.StalledFor = max(sum.StalledFor, p.StalledFor)
	sum.WaitingSteps += p.WaitingSteps
	sum.MissingPeriods += p.MissingPeriods
	sum.Bulks = append(sum.Bulks, p.Bulks...)
}

func addStatusCounts(a, b summary.Count) summary.Count {
	return summary.Count{N: a.N + b.N, AtLeast: a.AtLeast || b.AtLeast}
}

// workerProcess is what a worker's leases on different nodes have in common.
type workerProcess struct {
	name, host string
	pid        int
	lease      store.Lease
}

// leases counts a node's workers of some queues. Nil means all.
func (s *Session) leases(ctx context.Context, queues []string) (map[workerProcess]int, error) {
	counts := map[workerProcess]int{}
	for after := tree.WorkerID(0); ; {
		rows, err := s.Store.Workers(ctx, after, store.MaxPage)
		for _, w := range rows {
			after = w.ID
			if queues == nil || slices.ContainsFunc(w.Queues, func(q string) bool { return slices.Contains(queues, q) }) {
				counts[workerProcess{w.Name, w.Host, w.PID, w.Lease}]++
			}
		}
		if len(rows) < store.MaxPage {
			return counts, err
		}
	}
}

// countWorkers counts a worker once for each state that its leases are in.
func countWorkers(parts []nodeStatus) summary.Workers {
	counted, n := map[workerProcess]int{}, map[store.Lease]int{}
	for _, p := range parts {
		for process, workers := range p.leases {
			n[process.lease] += max(workers-counted[process], 0)
			counted[process] = max(counted[process], workers)
		}
	}
	return summary.Workers{Live: n[store.LeaseHeld], Stopping: n[store.LeaseStopping], Expired: n[store.LeaseOver]}
}

// sharedProblem is a problem as the node with the longest wait has it, with the nodes that have it too.
type sharedProblem struct {
	summary.Problem
	total summary.Count
	nodes []string
}

// key is the same for problems that one text can describe. That of a purge names its own finalizers.
func (p sharedProblem) key() [6]string {
	namesJobs := p.PurgeAt != nil || slices.Contains([]string{summary.PurgedChildren, summary.StalledKey, summary.Undecided}, p.Type)
	if namesJobs || p.Schedule != "" || p.Workers != nil {
		return [6]string{p.Text, p.nodes[0]}
	}
	return [6]string{p.Type, p.Cause, p.Queue, p.Kind, p.Limit}
}

// mergeProblems lists each problem once, and names its nodes unless all have it.
func mergeProblems(parts []nodeStatus, nodes int) (problems []summary.Problem, unexamined bool) {
	lists := pgdb.Column(parts, func(part nodeStatus) []sharedProblem {
		all, more := summary.AllProblems(part.Status)
		unexamined = unexamined || more
		return pgdb.Column(all, func(p summary.Problem) sharedProblem {
			return sharedProblem{p, p.Count, []string{strconv.Itoa(part.node)}}
		})
	})
	shared := mergeByKey(lists, sharedProblem.key, addProblem)
	types, urgency := summary.ProblemTypes(), map[bool]int{true: 1}
	slices.SortStableFunc(shared, func(a, b sharedProblem) int {
		return cmp.Or(slices.Index(types, a.Type)-slices.Index(types, b.Type), urgency[b.NeedsAttention]-urgency[a.NeedsAttention],
			cmp.Compare(b.total.N, a.total.N))
	})
	for _, p := range shared {
		p.Text, p.Count = strings.Replace(p.Text, hasJobs(p.Count), hasJobs(p.total), 1), p.total
		switch {
		case len(p.nodes) == nodes || p.Schedule != "" || p.Workers != nil: // a schedule or a process belongs to the whole cluster
		case len(p.nodes) == 1:
			p.Text = fmt.Sprintf("on node %s, %s", p.nodes[0], p.Text)
		default:
			p.Text = fmt.Sprintf("on nodes %s, %s", strings.Join(p.nodes, " and "), p.Text)
		}
		problems = append(problems, p.Problem)
	}
	return problems, unexamined
}

func addProblem(sum *sharedProblem, p sharedProblem) {
	if p.Wait > sum.Wait {
		sum.Problem, p.Problem = p.Problem, sum.Problem
	}
	sum.total, sum.nodes, sum.Change = addStatusCounts(sum.total, p.total), append(sum.nodes, p.nodes...), cmp.Or(sum.Change, p.Change)
	if p.Type == summary.HeldJobs && p.Change != nil {
		p.OtherHolds = append(p.OtherHolds, *p.Change)
	}
	for _, hold := range p.OtherHolds {
		same := func(c summary.Change) bool { return c.Actor == hold.Actor && c.Reason == hold.Reason }
		if (sum.Change == nil || !same(*sum.Change)) && !slices.ContainsFunc(sum.OtherHolds, same) {
			sum.OtherHolds = append(sum.OtherHolds, hold)
		}
	}
}

// hasJobs returns the words in which a problem's text gives its count.
func hasJobs(c summary.Count) string {
	if c.AtLeast {
		return " has " + human.Count(c.N) + "+ jobs "
	}
	return " has " + human.Plural(c.N, "job") + " "
}
