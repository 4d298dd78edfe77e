package product

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/tree"
)

// attempt is what a handler was given.
type attempt struct {
	job       *job
	info      *engine.JobInfo // nil on the remote worker
	revision  string
	finalizes bool
	results   map[tree.ID]string // of its children
	dead      int                // its dead children
	input     string             // of a pipeline's stage
	payload   string             // of the signal before a pipeline's stage
}

// start checks an attempt.
func (s *scenario) start(worker string, a *attempt) {
	text := fmt.Sprintf("the %s worker starts %v with args %s", worker, a.job, a.revision)
	if a.finalizes {
		text += fmt.Sprintf(", results %v and %d dead", a.results, a.dead)
	}
	if a.input != "" {
		text += ", input " + a.input
	}
	s.logf("%s", text)
	for _, f := range s.features {
		if f.onStart != nil {
			f.onStart(a)
		}
	}
}

// outcome chooses how an attempt ends, in the words of the remote protocol.
func (s *scenario) outcome(a *attempt) string {
	switch {
	case s.chance(s.failureRate):
		return oneOf(s, "fatal", "fatal", "fatal", "fatal", "fatal", "fatal", "fatal", "retry", "snooze", "cancel")
	case a.job.plan.fansOut && !a.finalizes:
		return "fan_out"
	}
	return "complete"
}

func (sys *system) registerTasks(handlers *engine.Registry, batched bool) {
	finalize := func(ctx context.Context, job *engine.Job[task], kids *engine.Children) (string, error) {
		value, err := sys.current.handle(ctx, &attempt{info: job.JobInfo, revision: job.Args.Revision}, kids)
		completes := err == nil && value != "" // after FanOutTx there is no value
		if completes && (!batched || kids != nil) && sys.current.chance(0.3) {
			err = pgx.BeginFunc(ctx, job.Client().Store().Pool(), func(tx pgx.Tx) error { return engine.CompleteTx(ctx, tx, value) })
		}
		return value, err
	}
	engine.MustFinalize(handlers, finalize)
	if batched {
		engine.MustWorkBatch(handlers, engine.BatchConfig{Size: 10, Calls: 1},
			func(ctx context.Context, jobs []*engine.Job[task]) (engine.BatchResults[string], error) {
				results := engine.BatchResults[string]{}
				for _, job := range jobs {
					value, err := finalize(ctx, job, nil)
					results[job.ID] = engine.BatchResult[string]{Value: value, Err: err}
				}
				return results, nil
			})
		return
	}
	engine.MustWork(handlers, func(ctx context.Context, job *engine.Job[task]) (string, error) { return finalize(ctx, job, nil) })
}

// handle is the body of every Go handler.
func (s *scenario) handle(ctx context.Context, a *attempt, kids *engine.Children) (string, error) {
	s.observe()
	a.job = s.job(a.info.ID)
	if kids != nil {
		a.finalizes, a.dead, a.results = true, kids.Dead, map[tree.ID]string{}
		for result, err := range engine.Results[string](ctx, kids) {
			if err != nil {
				s.violatef("%v cannot read its children's results: %v", a.job, err)
			}
			a.results[result.ID] = result.Value
		}
	}
	s.start("Go", a)
	outcome := s.outcome(a)
	inBatch := s.batched && kids == nil // a batch handler has no once-only effects
	if !inBatch && s.reachesPayment(a, outcome) {
		if err := s.payLocally(ctx, a.job, outcome); err != nil {
			return "", err
		}
	}
	err := errors.New("planned")
	switch outcome {
	case "fatal":
		return "", engine.Fatal(err)
	case "retry":
		return "", engine.RetryAfter(retryDelay, err)
	case "snooze":
		return "", engine.Snooze(retryDelay)
	case "cancel":
		return "", engine.Cancel(err)
	case "fan_out":
		children := mapped(a.job.plan.children, (*plan).node)
		if inBatch || a.info.ID%2 == 0 {
			return "", engine.FanOut(children...)
		}
		return "", pgx.BeginFunc(ctx, a.info.Client().Store().Pool(), func(tx pgx.Tx) error { return engine.FanOutTx(ctx, tx, children...) })
	}
	return s.newValue(), nil
}

// whenUseful leaves out most of the claims on a queue that would find nothing. Some remain, because they pass on capacity.
func (s *scenario) whenUseful(queue string, claim func() bool) func() bool {
	idleAt := 0 // the length of the history
	return func() bool {
		if idleAt == len(s.history) {
			return false
		}
		waiting := s.where(func(j *job) bool { return j.live() && j.state != tree.Waiting })
		useful := first(waiting, func(j *job) bool { return j.queue() == queue }) != nil ||
			first(waiting, func(j *job) bool { return j.state == tree.Ready }) != nil && s.chance(0.1)
		if useful && claim() {
			return true
		}
		idleAt = len(s.history)
		return false
	}
}

// runLocal runs one attempt on the Go worker, if there is a job for it.
func (s *scenario) runLocal() bool {
	ran := s.tryStep()
	if ran == nil {
		s.observe()
		return false
	}
	if s.job(ran.JobID) == nil {
		s.observe()
	}
	j := s.job(ran.JobID)
	s.logf("the attempt of %v ends: %s %s%s", j, ran.Status, ran.Result, ran.Message)
	if ran.Failure != "" && ran.Status != engine.StatusDead && ran.Message != "planned" {
		s.violatef("%v failed though its handler did not: %s\n%s", j, ran.Message, ran.Stack)
	}
	if ran.Status == engine.StatusCompleted {
		j.state, j.value = tree.Completed, string(ran.Result)
		_ = json.Unmarshal(ran.Result, &j.value) // a list stays as it is
	}
	return true
}

// tryStep is [enginetest.Env.Step], but returns nil if no job can run.
func (s *scenario) tryStep() *enginetest.Attempt {
	t := &idleTB{TB: s.t}
	defer func() {
		if t.idle {
			_ = recover()
		}
	}()
	return s.env.Step(t)
}

type idleTB struct {
	testing.TB
	idle bool
}

// Fatalf panics instead of failing the test if no job can run.
func (t *idleTB) Fatalf(format string, a ...any) {
	if strings.Contains(format, "no job can run now") {
		t.idle = true
		panic(format)
	}
	t.TB.Fatalf(format, a...)
}
