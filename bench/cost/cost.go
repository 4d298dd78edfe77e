// Package cost measures what each of Coppice's options costs: a case runs the same work with and without one thing.
//
// A case is a row of [Cases], whose settings change a trial. By default a trial drains independent jobs, and fails unless
// each ran exactly once and the invariants hold.
package cost

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/coppicehq/coppice/bench/drive"
	"github.com/coppicehq/coppice/bench/wire"
)

// Connections is the size of the worker's pool.
const Connections = 16

// slots is the number of handlers that the worker runs at once.
const slots = 100

// Case is one comparison.
type Case struct {
	Name     string
	Title    string        // what differs, and from what unless that is the same jobs without it
	Jobs     int           // on each side, without their parents
	Sleep    time.Duration // in each handler
	Value    string        // the result; "": wire.Rate
	Snapshot bool          // another connection holds a snapshot, on both sides
	Large    bool          // it takes minutes, and runs only if it is named
	Needs    []string      // tools

	both, with, without setting
}

// setting changes a trial before anything runs. Nil changes nothing.
type setting func(*trial)

// all combines settings.
func all(settings ...setting) setting {
	return func(t *trial) {
		for _, set := range settings {
			if set != nil {
				set(t)
			}
		}
	}
}

// Program runs one side of the task's case, in a database that has Coppice's tables. If profiles is not empty, it writes a
// CPU profile of the measured part to that folder.
func Program(profiles string) drive.Program {
	measure := func(ctx context.Context, env drive.Env, mark drive.Mark) (*wire.Figures, error) {
		list := Cases()
		at := slices.IndexFunc(list, func(c Case) bool { return c.Name == env.Task.Case })
		if at < 0 {
			return nil, fmt.Errorf("unknown case %q", env.Task.Case)
		}
		t := newTrial(list[at], env, mark)
		t.profiles = profiles
		return t.run(ctx)
	}
	return drive.Program{Variants: []drive.Variant{
		{Variant: wire.Variant{Name: wire.With}, Measure: measure},
		{Variant: wire.Variant{Name: wire.Without}, Measure: measure},
	}}
}
