package cost

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/coppicehq/coppice/bench/wire"
)

// shortDrain is the number of jobs between two switches.
const shortDrain = 5_000

// switcher turns an option on or off while the worker is idle.
type switcher func(ctx context.Context, t *trial, on bool) error

// drainPair is the durations of two adjacent drains, with the option and without.
type drainPair [2]time.Duration

func (p drainPair) ratio() float64 { return float64(p[1]) / float64(p[0]) }

// switched measures both sides with one worker, in short drains, and reports each rate under the name of its side. A machine's
// speed changes too much between two runs to show a cost of a few percent.
func switched(set switcher) setting {
	return func(t *trial) {
		size := max(min(shortDrain, t.jobs/2), 1)
		pairs := make([]drainPair, max(t.jobs/size/2, 1))
		t.jobs, t.load = 2*size*len(pairs), nothing
		t.feed = func(ctx context.Context) (err error) {
			for n := range 2 * len(pairs) {
				side := (n + 1) / 2 % 2 // 01 10 01, so that a drift favors neither
				if err := set(ctx, t, side == 0); err != nil {
					return err
				}
				if pairs[n/2][side], err = t.timeDrain(ctx, parent{n * size, (n + 1) * size}); err != nil {
					return err
				}
			}
			return nil
		}
		t.measure = func(ctx context.Context) (*wire.Figures, error) {
			figures, err := t.drain(ctx)
			if err != nil {
				return nil, err
			}
			mean := trimmedMean(pairs)
			figures.Values[wire.With], figures.Values[wire.Without] = float64(size)/mean[0].Seconds(), float64(size)/mean[1].Seconds()
			return figures, nil
		}
	}
}

// timeDrain inserts the next jobs into a vacuumed table, and times them from the end of the insert.
func (t *trial) timeDrain(ctx context.Context, jobs parent) (time.Duration, error) {
	if _, err := t.pool.Exec(ctx, "VACUUM (TRUNCATE false) coppice.jobs"); err != nil {
		return 0, err
	}
	if _, err := t.client.InsertMany(ctx, t.children(jobs)...); err != nil {
		return 0, err
	}
	began := time.Now()
	if err := await(ctx, &t.ran, jobs.To); err != nil {
		return 0, err
	}
	ended, err := t.awaitNone(ctx, unfinishedSQL)
	return ended.Sub(began), err
}

// trimmedMean averages the middle half of the pairs by ratio, which leaves out those in which one side stalled.
func trimmedMean(pairs []drainPair) (mean drainPair) {
	slices.SortFunc(pairs, func(a, b drainPair) int { return cmp.Compare(a.ratio(), b.ratio()) })
	middle := pairs[len(pairs)/4 : len(pairs)-len(pairs)/4]
	for _, pair := range middle {
		for side, took := range pair {
			mean[side] += took / time.Duration(len(middle))
		}
	}
	return mean
}

func switchNothing(context.Context, *trial, bool) error { return nil }

func switchFair(queue string) switcher {
	return func(ctx context.Context, t *trial, on bool) error {
		_, err := t.client.Store().SetQueueFair(ctx, queue, on, actor())
		return err
	}
}
