package product

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/coppicehq/coppice/engine"
)

const effectName = "pay"

// Effects has tasks make a payment as a once-only effect, in Go and on the remote worker. The ledger checks each payment.
func (s features) Effects() feature {
	return feature{
		recovery: true,
		events:   []string{"payment", "payment repeated by a decision", "payment interrupted"},
		decorate: func(p *plan) { p.pays = p.kind == taskKind && s.chance(0.6) },
	}
}

// reachesPayment chooses whether an attempt with the given outcome gets as far as its payment. A job that fans out pays when
// it finalizes.
func (s *scenario) reachesPayment(a *attempt, outcome string) bool {
	return a.job.plan.pays && (a.finalizes || !a.job.plan.fansOut) && (outcome == "complete" || s.chance(0.6))
}

// payLocally pays in a Go handler. An attempt that fails anyway may lose the answer, so that nobody knows whether it has paid.
func (s *scenario) payLocally(ctx context.Context, j *job, outcome string) error {
	_, err := engine.Effect(ctx, engine.Once, effectName, func(context.Context) (engine.None, error) {
		s.pay(j)
		j.interrupted = outcome != "complete" && s.chance(0.7)
		if j.interrupted {
			s.count("payment interrupted")
			return engine.None{}, errors.New("planned")
		}
		return engine.None{}, nil
	})
	return err
}

func (s *scenario) payRemotely(c *claim) {
	var step struct{ Status any } // a conflict has a number
	path := fmt.Sprintf("/jobs/%d/steps/", c.job.id)
	refusal := s.request(http.MethodPost, s.worker.path+path+"begin", object{"claim": c.token, "name": effectName}, &step)
	if (refusal != "") != c.void {
		s.violatef("the payment of %v gets the answer %v %s; its claim was taken back: %v", c.job, step.Status, refusal, c.void)
	}
	if step.Status == "begun" {
		s.pay(c.job)
		s.call(http.MethodPost, path+"end", object{"claim": c.token, "name": effectName, "done": true}, nil)
	}
}
