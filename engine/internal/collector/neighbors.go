package collector

import (
	"sync"
	"time"
)

const (
	// maxSlotWait bounds the wait for the slots of another handler's call. A call that has run for longer is not expected to end soon.
	maxSlotWait = 5 * time.Second
	// maxOvertaken is how many batches' worth of other jobs may arrive in a row before a handler is taken to have no more ready jobs.
	maxOvertaken = 4
)

// Neighbors are the collectors of one worker, whose jobs compete for its slots. The zero value is ready for use.
type Neighbors[T comparable] struct {
	mu  sync.Mutex // protects all, and the collectors in it
	all []*Collector[T]
}

// waitForSlotsLocked returns how much longer a batch that is not full waits for the slots of other handlers, even beyond Wait.
// filling is the number of the handler's jobs in such batches of the queue.
//
// Suppose that the jobs of a fast and a slow handler alternate in a queue, and no slot is free. If the fast batch started with ten
// jobs, five of its slots would go to slow jobs, and so on until its batches had one job. It therefore keeps its slots until the
// slow call frees more. A handler that is seldom called does not wait, because its batch would probably not fill.
func (c *Collector[T]) waitForSlotsLocked(b *batch[T], supply Supply, filling int, now time.Time) time.Duration {
	held, arrived := c.othersLocked(b.key.Queue)
	mayFill := now.Sub(c.lastCall) < maxSlotWait && arrived-b.othersAtLast < maxOvertaken*b.key.Size
	if !mayFill || filling >= b.key.Size || b.limited || supply.Limited {
		return 0
	}
	awaited := b.awaitsSlots
	b.awaitsSlots = held >= filling && supply.Full && c.othersFreeSlotsLocked(b.key.Queue, now)
	if awaited || b.awaitsSlots {
		b.notBefore = now.Add(arrivalWait)
	}
	return min(b.notBefore.Sub(now), maxSlotWait-now.Sub(b.first))
}

// othersLocked returns how many jobs of a queue the neighbors have now, and how many they have ever had.
func (c *Collector[T]) othersLocked(queue string) (held, arrived int) {
	for _, other := range c.config.Neighbors.all {
		if other != c {
			held, arrived = held+other.joined[queue], arrived+other.arrived[queue]
		}
	}
	return held, arrived
}

// othersFreeSlotsLocked reports whether a neighbor has a call in a queue that can be expected to end soon.
func (c *Collector[T]) othersFreeSlotsLocked(queue string, now time.Time) bool {
	for _, other := range c.config.Neighbors.all {
		if other == c {
			continue
		}
		for b, began := range other.running {
			if b.key.Queue == queue && now.Sub(began) < maxSlotWait {
				return true
			}
		}
	}
	return false
}
