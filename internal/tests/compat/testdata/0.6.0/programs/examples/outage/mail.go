package outage

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

// queue is the queue of all jobs.
const queue = "mail"

// Letter is a message to one reader.
type Letter struct {
	To string `json:"to"`
}

// Kind names the job.
func (Letter) Kind() string { return "outage.letter" }

// Mailing is a finalizer over its letters.
type Mailing struct {
	Number int `json:"number"`
}

// Kind names the job.
func (Mailing) Kind() string { return "outage.mailing" }

// Server is a mail server that may be down.
type Server struct{ down atomic.Bool }

// Send delivers a letter.
func (s *Server) Send(to string) error {
	switch {
	case !strings.Contains(to, "@"):
		return engine.Fatal(fmt.Errorf("%q is no address", to)) // retrying cannot help
	case s.down.Load():
		return fmt.Errorf("letter to %q: dial tcp 10.0.0.25:25: connection refused", to)
	}
	return nil
}

// Register registers the handlers.
func (s *Server) Register(reg *engine.Registry) error {
	return errors.Join(
		engine.Work(reg, engine.NoResult(func(_ context.Context, job *engine.Job[Letter]) error {
			return s.Send(job.Args.To)
		})),
		engine.Finalize(reg, func(_ context.Context, _ *engine.Job[Mailing], children *engine.Children) (string, error) {
			return fmt.Sprintf("%d letters sent", children.Completed), nil
		}),
	)
}

// mailing has perMailing letters. The last letter of mailing 3 has a mistyped address.
func mailing(number int) *tree.Node {
	root := tree.New(Mailing{number}, tree.Queue(queue)).Add() // a finalizer even if the loop adds nothing
	for i := range perMailing {
		to := fmt.Sprintf("reader%d@example.com", i)
		if number == 3 && i == perMailing-1 {
			to = mistyped
		}
		// One attempt keeps the example short. An outage that outlasts all attempts has the same result.
		root.Add(tree.New(Letter{to}, tree.Queue(queue), tree.MaxAttempts(1)))
	}
	return root
}

// mistyped is an address that no server accepts, and corrected is what it should have been.
const (
	mistyped  = "ann.example.com"
	corrected = "ann@example.com"
)
