package product

import (
	"cmp"
	"errors"
	"strings"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func (j *job) awaitsSignal() bool { return j.kind == tree.SignalKind && j.live() }

// skipped reports whether j is a signal step that has completed without a signal.
func (j *job) skipped() bool { return j.kind == tree.SignalKind && j.completed() && j.value == "" }

func (j *job) signalName() string { return cmp.Or(j.plan.name, approvalStage) }

// Signals approves and rejects signal steps, including those of pipelines. Unless its parent tolerates failure, only an
// approval or a timeout that skips lets the parent start.
func (s features) Signals() feature {
	share := oneOf(s.scenario, 0, 0.3)
	early := map[*job]engine.Delivery{} // by the job that keeps it
	skips := map[*plan]bool{}           // every other step is skipped by its timeout
	send := func(to *job, name string, reject bool) (engine.Delivery, storetype.SignalStatus) {
		d := engine.Delivery{Name: name, Reject: reject, Actor: "operator"}
		if !reject {
			d.Payload = s.newValue()
		}
		receipt, err := s.client.SendSignal(s.ctx(), to.id, d)
		s.logf("signal %s to %v with %v: %s", name, to, cmp.Or(d.Payload, "a rejection"), cmp.Or[any](err, receipt.Status))
		if !errors.Is(err, store.ErrSignalRefused) {
			s.check(nil, err)
		}
		return d, receipt.Status
	}
	approve := func(j *job) bool {
		d, status := send(j, j.signalName(), false)
		if status == storetype.SignalDelivered {
			j.value = d.Payload.(string)
		}
		return status == storetype.SignalDelivered
	}
	expects := func(j *job) bool {
		return j.live() && j.plan.fields["expect"] != nil && len(j.children) == 0 && !j.restored && early[j].Name == ""
	}
	return feature{
		always: true,
		events: []string{"approved parent"},
		shape: func(p *plan) {
			if p.parent == nil || !s.chance(share) {
				return
			}
			skips[p] = len(skips)%2 == 1
			p.kind, p.fields["wait_for"] = tree.SignalKind, object{"name": p.name, "timeout": timeout.String(), "skip_on_timeout": skips[p]}
			p.build = func(options ...tree.Option) *tree.Node {
				if skips[p] {
					options = append(options, tree.SkipOnTimeout())
				}
				return tree.WaitFor(p.name, timeout, options...)
			}
			if p.parent.fansOut && p.parent.fields["expect"] == nil {
				p.parent.set("expect", []string{p.name}, tree.Expect(p.name))
			}
		},
		actions: []action{
			{"approve", 6, s.onAny((*job).awaitsSignal, approve)},
			{"reject", 3, s.onAny((*job).awaitsSignal, func(j *job) bool {
				_, status := send(j, j.signalName(), true)
				return status == storetype.SignalDelivered
			})},
			{"approve early", 6, s.onAny(expects, func(j *job) bool {
				d, status := send(j, j.plan.fields["expect"].([]string)[0], false)
				if status == storetype.SignalKept {
					early[j] = d
				}
				return status == storetype.SignalKept
			})},
		},
		afterAction: func() {
			for _, j := range s.where((*job).skipped) {
				if d := early[j.parent]; d.Name == j.signalName() {
					j.value = d.Payload.(string)
				} else if !skips[j.plan] {
					s.violatef("%v completes without a signal", j)
				}
			}
		},
		onStart: s.checkApprovals,
		reasons: map[store.Because]func(*job, store.Obstacle) bool{
			store.BecauseSignal: func(j *job, o store.Obstacle) bool { return j.awaitsSignal() && o.Key == j.signalName() },
		},
		unblock: func() { s.onAll((*job).awaitsSignal, approve) },
	}
}

func (s *scenario) checkApprovals(a *attempt) {
	if !a.finalizes {
		return
	}
	s.checkChain(a.job)
	unapproved := 0
	for _, p := range a.job.plan.children {
		if p.kind != tree.SignalKind {
			continue
		}
		step := a.job.child(p)
		switch {
		case step != nil && step.completed():
			s.count("approved parent")
		case step == nil && a.job.plan.policy.tolerates(1): // skipped as a duplicate
		default:
			if unapproved++; !a.job.plan.policy.tolerates(unapproved) {
				s.violatef("%v starts without the signal %s", a.job, p.name)
			}
		}
	}
}

// checkChain requires that a job does not start if its only child was cancelled for a missing signal.
func (s *scenario) checkChain(j *job) {
	if len(j.plan.children) != 1 || len(j.children) != 1 || j.children[0].state != tree.Cancelled || j.plan.policy.tolerates(1) {
		return
	}
	row, err := s.store.Job(s.ctx(), j.children[0].id)
	if err == nil && (strings.Contains(row.Error, "("+tree.SignalKind+")") || strings.Contains(row.Error, "missing signal")) {
		s.violatef("%v starts although %s", j, row.Error)
	}
}
