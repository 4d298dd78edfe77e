package ops

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
)

// busiestQueues is for how many queues a node returns statistics.
const busiestQueues = 20

// Stats is [store.Store.Stats] for all nodes.
func (s *Session) Stats(ctx context.Context, f store.StatsFilter) (store.Stats, error) {
	read := func(node *Session) (store.Stats, error) { return node.Store.Stats(ctx, f) }
	parts, err := Each(ctx, s, read)
	if err != nil {
		return store.Stats{}, err
	}
	out := mergeStats(parts[0].Points, parts)
	if len(out.Queues) <= busiestQueues {
		return out, nil
	}
	// A node may have left out a queue that is busy on the others.
	f.Queues = slices.SortedFunc(maps.Keys(out.Queues), func(a, b string) int {
		return cmp.Or(cmp.Compare(activity(out.Queues[b]), activity(out.Queues[a])), cmp.Compare(a, b))
	})[:busiestQueues]
	if parts, err = Each(ctx, s, read); err == nil {
		out.Queues = mergeStats(out.Points, parts).Queues
	}
	return out, err
}

func activity(points []storetype.StatsPoint) int64 {
	var claimed, ready int64
	for _, p := range points {
		claimed, ready = claimed+p.Claimed, max(ready, p.Ready)
	}
	return claimed + ready
}

// mergeStats adds up the points at the times of steps. The nodes' own steps differ if a new one began between their reads.
func mergeStats(steps []storetype.StatsPoint, parts []store.Stats) store.Stats {
	out := store.Stats{Step: parts[0].Step, Queues: map[string][]storetype.StatsPoint{}}
	add := func(sum, points []storetype.StatsPoint) []storetype.StatsPoint {
		first := sum == nil
		for i, step := range steps {
			p := storetype.StatsPoint{At: step.At}
			if j := int(step.At.Sub(points[0].At) / out.Step); j >= 0 && j < len(points) {
				p = points[j]
			}
			if first {
				sum = append(sum, p)
			} else {
				sum[i] = addPoints(sum[i], p)
			}
		}
		return sum
	}
	for _, part := range parts {
		out.Points = add(out.Points, part.Points)
		for queue, points := range part.Queues {
			out.Queues[queue] = add(out.Queues[queue], points)
		}
	}
	return out
}

func addPoints(a, b storetype.StatsPoint) storetype.StatsPoint {
	waited := float64(a.MeanWait)*float64(a.Claimed) + float64(b.MeanWait)*float64(b.Claimed)
	return storetype.StatsPoint{
		At: a.At, Completed: a.Completed + b.Completed, Failed: a.Failed + b.Failed, Dead: a.Dead + b.Dead, Claimed: a.Claimed + b.Claimed,
		MeanWait: time.Duration(waited / float64(max(a.Claimed+b.Claimed, 1))), MaxWait: max(a.MaxWait, b.MaxWait),
		Ready: a.Ready + b.Ready, Scheduled: a.Scheduled + b.Scheduled, Running: a.Running + b.Running,
		OldestReady: max(a.OldestReady, b.OldestReady), Sampled: a.Sampled || b.Sampled, Capped: a.Capped || b.Capped || a.Sampled != b.Sampled,
	}
}
