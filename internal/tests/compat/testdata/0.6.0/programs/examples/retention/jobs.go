package retention

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

// The queues.
const (
	receipts = "receipts"
	letters  = "letters"
	issues   = "issues"
)

// Letter is a message to one recipient.
type Letter struct {
	To string `json:"to"`
}

// Kind names the job.
func (Letter) Kind() string { return "retention.letter" }

// Issue is an issue of the newsletter: a finalizer over its letters.
type Issue struct {
	Number int `json:"number"`
}

// Kind names the job.
func (Issue) Kind() string { return "retention.issue" }

// handlers returns the example's handlers. A letter to the address "nobody" can never be delivered.
func handlers() *engine.Registry {
	reg := engine.NewRegistry()
	engine.MustWork(reg, engine.NoResult(func(_ context.Context, job *engine.Job[Letter]) error {
		if strings.HasPrefix(job.Args.To, "nobody") {
			return engine.Fatal(errors.New("no such address"))
		}
		return nil
	}))
	engine.MustFinalize(reg, func(_ context.Context, _ *engine.Job[Issue], children *engine.Children) (string, error) {
		return fmt.Sprintf("%d letters sent, %d given up", children.Completed, children.Removed), nil
	})
	return reg
}

// issue has n letters, of which the last is undeliverable.
func issue(number, n int) *tree.Node {
	root := tree.New(Issue{number}, tree.Queue(issues)).Add() // a finalizer even if the loop adds nothing
	for i := range n {
		to := fmt.Sprintf("reader%d@example.com", i)
		if i == n-1 {
			to = "nobody@example.com"
		}
		root.Add(tree.New(Letter{to}, tree.Queue(letters)))
	}
	return root
}
