package view

import (
	"github.com/coppicehq/coppice/internal/store/inspect/runs"
	"github.com/coppicehq/coppice/tree"
)

// RunLabel names the run of a pipeline file to which a job belongs.
type RunLabel struct {
	Run string `json:"run,omitempty"` // the name and params of the pipeline's run to which it belongs, for people
}

// Labeled is a view whose jobs may belong to runs of pipeline files.
type Labeled interface {
	// CollectLabels adds the labels that have to be read.
	CollectLabels(into Labels)
}

// Labels lists the labels of a view by the root of their tree.
type Labels map[tree.ID][]*RunLabel

// mayBeInRun is false for a root that is no run, so that lists of plain jobs and of plain trees need no further query.
func mayBeInRun(id, root tree.ID, kind, queue string) bool {
	return id != root || runs.HasLabel(kind, queue)
}

func (l Labels) add(label *RunLabel, id, root tree.ID, kind, queue string) {
	if mayBeInRun(id, root, kind, queue) {
		l[root] = append(l[root], label)
	}
}

// CollectLabels implements [Labeled].
func (j *Job) CollectLabels(into Labels) { into.add(&j.RunLabel, j.ID, j.Tree, j.Kind, j.Queue) }

// CollectLabels implements [Labeled].
func (p *Jobs) CollectLabels(into Labels) {
	for i, j := range p.Jobs {
		into.add(&p.Jobs[i].RunLabel, j.ID, j.Tree, j.Kind, j.Queue)
	}
}

// CollectLabels implements [Labeled].
func (p *SearchResult) CollectLabels(into Labels) {
	for i, j := range p.Jobs {
		into.add(&p.Jobs[i].RunLabel, j.ID, j.Tree, j.Kind, j.Queue)
	}
}

// CollectLabels implements [Labeled].
func (p *Path) CollectLabels(into Labels) { (&SearchResult{Jobs: p.Path}).CollectLabels(into) }

// CollectLabels implements [Labeled].
func (p *DeadLetters) CollectLabels(into Labels) {
	for i, j := range p.Letters {
		into.add(&p.Letters[i].RunLabel, j.ID, j.Tree, j.Kind, j.Queue)
	}
}

// CollectLabels implements [Labeled].
func (p *Trees) CollectLabels(into Labels) {
	for i, t := range p.Trees {
		into.add(&p.Trees[i].RunLabel, t.ID, t.ID, t.Kind, t.Queue)
	}
}

// NamedRun is a tree that a plan or a warning names.
type NamedRun struct {
	RunLabel

	Tree tree.ID `json:"tree"`
}

func (r NamedRun) String() string {
	if r.Run == "" {
		return "tree " + r.Tree.String()
	}
	return "tree " + r.Tree.String() + " (" + r.Run + ")"
}

// NamedRuns is a list of trees.
type NamedRuns []NamedRun

// CollectLabels implements [Labeled].
func (n NamedRuns) CollectLabels(into Labels) {
	for i, r := range n {
		into[r.Tree] = append(into[r.Tree], &n[i].RunLabel)
	}
}

// CollectLabels implements [Labeled].
func (r *Rerun) CollectLabels(into Labels) { into[r.Source] = append(into[r.Source], &r.RunLabel) }

// CollectLabels implements [Labeled].
func (r *Reruns) CollectLabels(into Labels) {
	for i := range r.Trees {
		r.Trees[i].CollectLabels(into)
	}
}

// CollectLabels implements [Labeled].
func (j *JobBulk) CollectLabels(into Labels) { NamedRuns(j.Runs).CollectLabels(into) }
