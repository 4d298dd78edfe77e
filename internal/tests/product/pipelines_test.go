package product

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/pipeline"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// The args of three pipelines, which have the stages list, item, merge and publish.
type (
	listed   task
	streamed task // list is a Stream
	approved task // a signal precedes publish
)

// Kind implements [tree.Args].
func (listed) Kind() string { return "listed" }

// Kind implements [tree.Args].
func (streamed) Kind() string { return "streamed" }

// Kind implements [tree.Args].
func (approved) Kind() string { return "approved" }

type runArgs interface {
	listed | streamed | approved
	tree.Args
}

const approvalStage = "approve"

func (sys *system) registerPipelines(handlers *engine.Registry) {
	l, s, a := stages[listed]{sys}, stages[streamed]{sys}, stages[approved]{sys}
	pipeline.Then(l.merged(pipeline.Then(pipeline.New[listed](), "list", l.list)), "publish", l.work).MustRegister(handlers)
	pipeline.Then(s.merged(pipeline.Stream(pipeline.New[streamed](), "list", s.stream)), "publish", s.work).MustRegister(handlers)
	awaited := pipeline.Await[string](a.merged(pipeline.Then(pipeline.New[approved](), "list", a.list)), approvalStage, timeout)
	pipeline.Then(awaited, "publish", a.afterSignal).MustRegister(handlers)
}

// stages has the handlers of a pipeline.
type stages[A runArgs] struct{ *system }

func (h stages[A]) afterSignal(ctx context.Context, job *engine.Job[A], in pipeline.Signal[string, string]) (string, error) {
	return h.current.handle(ctx, &attempt{info: job.JobInfo, revision: task(job.Args).Revision, input: in.Input, payload: in.Payload}, nil)
}

func (h stages[A]) work(ctx context.Context, job *engine.Job[A], in string) (string, error) {
	return h.afterSignal(ctx, job, pipeline.Signal[string, string]{Input: in})
}

func (h stages[A]) list(ctx context.Context, job *engine.Job[A], _ engine.None) ([]string, error) {
	value, err := h.work(ctx, job, "")
	return []string{value + "a", value + "b"}, err
}

func (h stages[A]) stream(ctx context.Context, job *engine.Job[A], _ engine.None, emit func(string, string) error) error {
	items, err := h.list(ctx, job, engine.None{})
	for i := 0; i < len(items) && err == nil; i++ {
		err = emit(fmt.Sprint(i), items[i])
	}
	return err
}

func (h stages[A]) merged(items *pipeline.Pipeline[A, []string]) *pipeline.Pipeline[A, string] {
	policy := func(spec *tree.Spec) {
		if h.current == nil {
			return
		}
		spec.Tolerate = h.current.usualPolicy.tolerate
		if onDead := h.current.usualPolicy.onDead; onDead != tree.Wait { // an explicit Wait would override the run's Fail
			spec.OnDead = onDead
		}
	}
	return pipeline.Merge(pipeline.Each(items, "item", h.work, policy), "merge",
		func(ctx context.Context, job *engine.Job[A], results *pipeline.Results[string]) (string, error) {
			return h.current.handle(ctx, &attempt{info: job.JobInfo, revision: task(job.Args).Revision}, results.Children)
		})
}

func (j *job) isRun() bool { return j.kind == "listed" || j.kind == "streamed" || j.kind == "approved" }

// run returns the run that a stage belongs to, or nil if the job is no stage or was detached.
func (j *job) run() *job {
	if j.parent == nil || j.parent.isRun() {
		return j.parent
	}
	return j.parent.run()
}

// stage returns the latest job of one of a run's stages, or one that is gone.
func (j *job) stage(name string) *job {
	for _, below := range slices.Backward(j.branch()) {
		if below.kind == j.kind+"."+name || name == approvalStage && below.kind == tree.SignalKind {
			return below
		}
	}
	return &job{kind: name, plan: &plan{}, state: gone}
}

// Pipelines makes runs of some nodes. A stage gets the run's current args, and the current or the approved output of the
// stage before it.
func (s features) Pipelines() feature {
	approvedValue := map[*job]string{} // by signal step: the merge's output when it completed
	unlisted := func(j *job) bool {
		return j.live() && j.kind == "streamed.merge" &&
			first(j.children, func(child *job) bool { return child.kind == "streamed.list" && (child.live() || child.completed()) }) == nil
	}
	return feature{
		events: []string{"listed.publish", "streamed.publish", "approved.publish"},
		setUp:  func() { s.logf("the policy for the items of pipelines is %+v", s.usualPolicy) },
		shape: func(p *plan) {
			if !s.chance(0.5) || p.parent != nil && !s.chance(0.2) {
				return
			}
			args := oneOf[tree.Args](s.scenario, listed{firstRevision}, streamed{firstRevision}, approved{firstRevision})
			p.kind, p.build = args.Kind(), func(options ...tree.Option) *tree.Node { return tree.New(args, options...) }
			p.setPolicy(policy{onDead: oneOf(s.scenario, tree.Wait, tree.Wait, tree.Fail)})
			if p.kind == "approved" {
				p.set("expect", []string{approvalStage}, tree.Expect(approvalStage))
			}
		},
		afterAction: func() {
			for _, run := range s.where((*job).isRun) {
				if step := run.stage(approvalStage); step.completed() && approvedValue[step] == "" {
					approvedValue[step] = run.stage("merge").value
				}
			}
		},
		onStart: func(a *attempt) {
			if run := a.job.run(); run != nil {
				s.checkStage(a, run, approvedValue[run.stage(approvalStage)])
			}
		},
		atRest: s.checkRunAtRest,
		reasons: map[store.Because]func(*job, store.Obstacle) bool{
			store.BecauseUnsealed: func(j *job, _ store.Obstacle) bool { return unlisted(j) },
			store.BecauseDependencies: func(j *job, _ store.Obstacle) bool {
				return j.run() != nil && first(j.run().children, func(d *job) bool { return d.id < j.id && d.unfinished() }) != nil
			},
		},
		unblock: func() { // without its Stream, a merge waits for its seal deadline
			s.onAll(func(j *job) bool { return unlisted(j) && first(j.children, (*job).dead) == nil },
				func(*job) bool { s.skip(tree.DefaultSealBy + time.Hour); return true })
		},
	}
}

func (s *scenario) checkStage(a *attempt, run *job, approvedValue string) {
	j, list, merge, step := a.job, run.stage("list"), run.stage("merge"), run.stage(approvalStage)
	s.count(j.kind)
	if a.revision != run.revision {
		s.violatef("%v gets the args %s, and its run has %s", j, a.revision, run.revision)
	}
	switch j.kind {
	case "listed.item", "approved.item":
		if !list.completed() || !strings.Contains(list.value, `"`+a.input+`"`) {
			s.violatef("%v gets %q, and %v is %s with %s", j, a.input, list, list.state, list.value)
		}
	case "listed.merge", "streamed.merge", "approved.merge":
		if !list.completed() {
			s.violatef("%v starts, and %v is %s", j, list, list.state)
		}
		s.checkChildren(a, s.usualPolicy)
	case "listed.publish", "streamed.publish":
		if !merge.completed() || a.input != merge.value {
			s.violatef("%v gets the stale input %s: %v is %s with %s", j, a.input, merge, merge.state, merge.value)
		}
	case "approved.publish":
		if !step.completed() || a.payload != step.value || a.input != approvedValue {
			s.violatef("%v gets %s under the approval %s, but %q approved %q", j, a.input, a.payload, step.value, approvedValue)
		}
	}
}

// checkRunAtRest checks that a run that a dead letter blocks says so, or has died if it was to.
func (s *scenario) checkRunAtRest(run *job, e *store.Explanation) {
	if !run.isRun() {
		return
	}
	stalled := slices.ContainsFunc(e.Reasons, func(o store.Obstacle) bool { return o.Because == store.BecauseStalled })
	if list := run.stage("list"); list.dead() && list.parent.live() && !stalled {
		s.violatef("%v is not reported as stalled, though %v is dead", run, list)
	}
	// A retry with Only may bring a run back without the dead letter that made it fail.
	if stalled && run.plan.policy.onDead == tree.Fail && !run.restored {
		s.violatef("%v is stalled, though it should fail with its stages", run)
	}
}
