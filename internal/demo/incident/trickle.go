package incident

import (
	"context"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/tree"
)

// routineTag marks the jobs of Trickle. They are not recorded, so that memory does not grow with time.
const routineTag = "routine"

// Trickle inserts a healthy tree of 5 to 30 jobs at each interval, on each queue in turn, until ctx ends. The jobs of a
// tree come due over five intervals. It returns nil when ctx ends, or the error of an insert.
func (in *Incident) Trickle(ctx context.Context, interval time.Duration) error {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	p := newPlanner(in.seed, 1_000_000)
	newTree := []func() *plannedTree{p.album, p.invoices, p.campaign}
	newChild := []func() tree.Args{p.resize, p.charge, p.mail}
	for i := 0; ; i = (i + 1) % len(newTree) {
		p.trees = nil
		t := newTree[i]()
		for range 4 + p.rand.IntN(26) {
			t.add(newChild[i](), tree.Delay(time.Duration(p.rand.Int64N(int64(5*interval)))))
		}
		if _, err := in.Client.Insert(ctx, t.node(tree.Tags(routineTag))); err != nil && ctx.Err() == nil {
			return fmt.Errorf("insert routine work: %w", err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}
