package ops

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/store/inspect/runs"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// LabelRuns names the runs to which the jobs of a view belong. Unless queues is nil, it leaves out runs whose root is in none of them.
func (s *Session) LabelRuns(ctx context.Context, v view.Labeled, queues []string) error {
	wanted := view.Labels{}
	v.CollectLabels(wanted)
	if len(wanted) == 0 {
		return nil
	}
	return s.IDsByNode(ctx, slices.Collect(maps.Keys(wanted)), func(node *Session, roots []tree.ID) error {
		found, err := runs.Labels(ctx, node.db(), roots, queues)
		for root, text := range found {
			for _, label := range wanted[root] {
				label.Run = text
			}
		}
		if job, ok := v.(*view.Job); ok && err == nil {
			return node.labelRow(ctx, job)
		}
		return err
	})
}

// labelRow says which row of a step a job is, if it is one or one of its steps. A row has the kind of its step, and its number as its key.
func (s *Session) labelRow(ctx context.Context, job *view.Job) error {
	if job.Key == "" || job.Run == "" || job.Parent == 0 || job.Parent == job.Tree {
		return nil
	}
	row := view.StepRow{Job: job.ID}
	key, kind, queue := job.Key, job.Kind, job.Queue
	step, err := s.Store.Job(ctx, job.Parent)
	if err == nil && job.Kind == step.Kind+"/"+job.Key { // it is an inner step, and that is its row
		row = view.StepRow{Job: step.ID, Inner: job.Key}
		key, kind, queue = step.ChildKey, step.Kind, step.Queue
		step, err = s.Store.Job(ctx, step.ParentID)
	}
	if errors.Is(err, store.ErrNotFound) {
		return nil
	}
	if row.Number, _ = strconv.Atoi(key); err == nil && row.Number > 0 && step.ParentID == job.Tree && step.Kind == kind && step.Queue == queue {
		row.Step, row.StepJob = step.ChildKey, step.ID
		job.Row = &row
	}
	return err
}

// LocalRuns names the runs of those queues that belong to "coppice run", by queue.
func (s *Session) LocalRuns(ctx context.Context, queues ...store.QueueRow) (map[string]string, error) {
	var local []string
	for _, q := range queues {
		if runs.IsLocal(q.Name) {
			local = append(local, q.Name)
		}
	}
	labels := map[string]string{}
	if len(local) == 0 {
		return labels, nil
	}
	byNode, err := Each(ctx, s, func(node *Session) (map[string]string, error) { return runs.QueueLabels(ctx, node.db(), local) })
	for _, found := range byNode {
		maps.Copy(labels, found)
	}
	return labels, err
}

// GridRequest selects a page of runs. A schedule that has the name of its pipeline has the same grid as the pipeline.
type GridRequest struct {
	Name     string   // of the schedule
	Pipeline bool     // Name is that of a pipeline, which need not have a schedule
	Only     string   // "runs" or "skipped"; empty: both
	Queues   []string // leave out the trees that have a job outside these; nil: none
	Cursor   string   // from the previous page
	Limit    int      // zero: the default page size
}

// RunGrid reads a page of runs with their steps. In a cluster, only the runs of a pipeline need all nodes.
func (s *Session) RunGrid(ctx context.Context, r GridRequest) (out view.RunGrid, err error) {
	home, err := cluster.Home(ctx, s.db())
	if err != nil {
		return out, err
	}
	source, err := s.On(home).readGridSource(ctx, r)
	if err != nil {
		return out, home.Wrap(err)
	}
	// A schedule may know of thousands of trees, but only those that can be on the page are worth reading.
	candidates, _, err := r.page(runs.Merge(source.known, nil))
	if err != nil {
		return out, err
	}
	list, truncated, err := s.findRuns(ctx, source, candidates, home)
	if err != nil {
		return out, err
	}
	page, next, err := r.page(list)
	if err != nil {
		return out, err
	}
	if page, err = s.withSteps(ctx, page, r.Queues); err != nil {
		return out, err
	}
	if err := source.addExpired(ctx, s.On(home), page, r.Queues != nil); err != nil {
		return out, home.Wrap(err)
	}
	now, err := deadletter.Now(ctx, pgdb.Of(s.On(home).Store))
	out = view.NewRunGrid(page, now, s.down == nil)
	out.Schedule = source.schedule.Name
	out.Zone = view.NewSchedule(source.schedule).Zone
	out.PeriodParam = source.periodParam()
	out.Next = next
	out.Truncated = truncated
	if err == nil {
		err = s.On(home).addGridNeeds(ctx, &out, r.Queues)
	}
	return out, err
}

// page selects from a sorted list, which it may change.
func (r GridRequest) page(list []runs.Run) (page []runs.Run, next string, err error) {
	if r.Only != "" {
		list = slices.DeleteFunc(list, func(run runs.Run) bool { return (run.State == schedule.RunSkipped) != (r.Only == "skipped") })
	}
	return runs.Page(list, r.Cursor, r.Limit)
}

// gridSource says where the runs of a grid come from. Either the schedule or the pipeline may be zero.
type gridSource struct {
	schedule scheduletype.Schedule
	pipeline string
	known    []runs.Run // to the schedule
}

func (source gridSource) periodParam() string {
	p, _ := params.Period(source.schedule.Params)
	return p.Name
}

// addExpired adds the labels and steps that have left the history. The record does not say in which queue a step ran, so a caller
// who is limited to some queues sees only the steps that the schedule still has.
func (source gridSource) addExpired(ctx context.Context, home *Session, page []runs.Run, limited bool) error {
	if source.schedule.Name == "" {
		return nil
	}
	for i, run := range page {
		if run.Root == nil && run.Recorded != nil && source.pipeline != "" {
			page[i].Label = source.pipeline
			if name := source.periodParam(); name != "" && run.Period != "" {
				page[i].Label += " " + params.Format(map[string]string{name: run.Period})
			}
		}
	}
	declared := map[string]bool{}
	var root struct{ Children []struct{ Key, Kind string } }
	if limited && json.Unmarshal(source.schedule.Document, &root) == nil { // a hidden document declares none
		for _, step := range root.Children {
			declared[cmp.Or(step.Key, step.Kind)] = true
		}
	}
	return runs.AddRecordedSteps(ctx, home.db(), page, func(name string) bool { return !limited || declared[name] })
}

func (s *Session) readGridSource(ctx context.Context, r GridRequest) (source gridSource, err error) {
	stored, err := schedule.Get(ctx, s.db(), r.Name)
	if err != nil && (!r.Pipeline || !errors.Is(err, schedule.ErrNotFound)) {
		return source, err
	}
	same := stored.Kind == params.RootKindPrefix+r.Name
	if r.Pipeline || same {
		source.pipeline = r.Name
	}
	if r.Pipeline && !same {
		return source, nil
	}
	source.schedule = stored
	source.known, err = runs.OfSchedule(ctx, s.db(), stored)
	return source, err
}

// findRuns returns all runs in order, without their steps. Of the schedule's older runs, only the candidates get their roots.
func (s *Session) findRuns(
	ctx context.Context, source gridSource, candidates []runs.Run, home cluster.Node,
) (list []runs.Run, truncated bool, err error) {
	var recorded []tree.ID
	nodes := []int{home.Number}
	for i, run := range slices.Concat(candidates, source.known) {
		if id := run.Tree(); id != 0 && (i < len(candidates) || run.ID != 0) {
			recorded, nodes = append(recorded, id), append(nodes, cluster.NumberOf(id))
		}
	}
	if source.pipeline == "" {
		s.only = nodes
	}
	type answer struct {
		runs.Found
		roots []runs.Root
	}
	answers, err := Each(ctx, s, func(node *Session) (a answer, err error) {
		if source.pipeline != "" {
			if a.Found, err = runs.Search(ctx, node.db(), source.pipeline); err != nil {
				return a, err
			}
		}
		a.roots, err = runs.Roots(ctx, node.db(), append(a.IDs, recorded...))
		return a, err
	})
	var roots []runs.Root
	for _, a := range answers {
		roots, truncated = append(roots, a.roots...), truncated || a.Truncated
	}
	return runs.Merge(source.known, roots), truncated, err
}

// withSteps adds labels and steps to runs, and removes those that leave the queues. It checks the queues last, so that the check
// covers every step that was read.
func (s *Session) withSteps(ctx context.Context, page []runs.Run, queues []string) ([]runs.Run, error) {
	stored, outside := map[tree.ID]*runs.Run{}, map[tree.ID]bool{}
	for i, run := range page {
		if run.Root != nil {
			stored[run.Root.ID] = &page[i]
		}
	}
	err := s.IDsByNode(ctx, slices.Collect(maps.Keys(stored)), func(node *Session, roots []tree.ID) error {
		steps, err := runs.Steps(ctx, node.db(), roots)
		if err != nil {
			return err
		}
		for _, step := range steps {
			stored[step.Parent].Steps = append(stored[step.Parent].Steps, step)
		}
		labels, err := runs.Labels(ctx, node.db(), roots, nil)
		for _, root := range roots {
			stored[root].Label = labels[root]
			if err == nil && queues != nil {
				var span browse.Span
				span, err = browse.TreesOutside(ctx, node.db(), []tree.ID{root}, queues)
				outside[root] = span.Outside || span.Partial
			}
		}
		return err
	})
	return slices.DeleteFunc(page, func(run runs.Run) bool { return outside[run.Tree()] }), err
}
