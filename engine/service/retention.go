package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Periods of a [Retention] that have a special meaning.
const (
	Forever   time.Duration = 1<<63 - 1 // for Dead: dead letters are never purged
	NoHistory time.Duration = -1        // for History: finished jobs are not kept
)

// Retention declares how long a queue keeps its jobs. Periods range from one second to [tree.MaxDuration]. A field that is zero declares
// nothing, so removing a declaration leaves the queue as it is.
//
// A value is stored when a service first declares it. What an operator sets afterward stays until a service declares a new value.
// Because a purge cannot be undone, two declarations never shorten a period: the first one for a period that someone has already set, and
// the return of an earlier value, as in a rollback. The service logs a warning for each value that does not apply, with the command that
// applies it.
type Retention struct {
	// Dead is how long dead letters are kept, or [Forever], which is a queue's default. A finalizer that waits only for purged
	// children runs without them, unless it has [tree.OnMissing].
	Dead time.Duration
	// DeadFloor is the minimum for Dead. A queue's floor overrides a shorter period, whoever has set either.
	DeadFloor time.Duration
	// History is how long finished jobs are kept, or [NoHistory]. A queue's default is [tree.DefaultHistoryRetention].
	History time.Duration
	// Archive requires that dead letters are archived before a purge. Only a reaper with an Archiver then purges them.
	Archive bool
}

func (r Retention) check() (errs []error) {
	inRange := func(field string, period time.Duration, special ...time.Duration) {
		if !slices.Contains(special, period) && (period < deadletter.MinDeadRetention || period > tree.MaxDuration) {
			errs = append(errs, fmt.Errorf("%s %v is outside one second to ten years", field, period))
		}
	}
	inRange("Dead", r.Dead, 0, Forever)
	inRange("DeadFloor", r.DeadFloor, 0)
	inRange("History", r.History, 0, NoHistory)
	if r.Dead > 0 && r.Dead < r.DeadFloor {
		errs = append(errs, fmt.Errorf("the period Dead, %v, is shorter than DeadFloor, %v", r.Dead, r.DeadFloor))
	}
	return errs
}

func (r Retention) policy() storetype.Retention {
	p := storetype.Retention{Dead: pgdb.OrNull(r.Dead), DeadFloor: pgdb.OrNull(r.DeadFloor), History: pgdb.OrNull(r.History), Archive: r.Archive}
	if r.History == NoHistory {
		p.History = new(time.Duration)
	}
	return p
}

func checkRetention(byQueue map[string]Retention) error {
	var errs []error
	for _, queue := range slices.Sorted(maps.Keys(byQueue)) {
		for _, err := range append(byQueue[queue].check(), validate.Queue(queue)) {
			if err != nil {
				errs = append(errs, fmt.Errorf("coppice: service configuration: Retention of queue %q: %w", queue, err))
			}
		}
	}
	return errors.Join(errs...)
}

// declareRetention stores the queues' retention on every node. A node that missed a change would purge by the old period when it
// returns. So while one is down, a service starts only if it changes nothing.
func (s *Service) declareRetention(ctx context.Context) error {
	byQueue := *s.retention
	if len(byQueue) == 0 {
		return nil
	}
	all, err := cluster.Nodes(ctx, pgdb.Of(s.client.Store()))
	if err != nil {
		return err
	}
	var up []cluster.Node
	var down error
	for _, r := range cluster.EachReachable(ctx, all, func(node cluster.Node) (bool, error) { return true, node.DB.CheckSchema(ctx) }) {
		if r.Err == nil {
			up = append(up, r.Node)
		} else {
			down = cmp.Or(down, r.Node.Wrap(r.Err))
		}
	}
	if len(up) == 0 {
		return down
	}
	for _, queue := range slices.Sorted(maps.Keys(byQueue)) {
		var declared retention.Declared
		for _, node := range up {
			if declared, err = retention.DeclareQueue(ctx, node.DB, queue, byQueue[queue].policy(), down != nil); err != nil {
				return node.Wrap(err)
			}
			if declared.Changed && down != nil {
				return fmt.Errorf("a change for queue %q needs every node: %w", queue, down)
			}
		}
		for _, command := range declared.Shortened {
			s.logger.Warn("coppice: a newly declared retention has replaced a longer one that an operator had set", "queue", queue, "to_restore", command)
		}
		for _, u := range declared.Unapplied {
			s.logger.Warn("coppice: a queue keeps its current retention instead of the declared one",
				"queue", queue, "current", u.Current, "reason", string(u.Why), "to_apply", u.Command)
		}
	}
	return nil
}
