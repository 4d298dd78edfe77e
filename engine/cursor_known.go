package engine

import (
	"sync"

	"github.com/coppicehq/coppice/store"
)

// known holds the positions of jobs that sort before the cursor: finalizers that this worker's settles made ready, which
// are as old as their trees, and jobs that the scout found or a claim left. A claim that does not search the whole
// queue needs their positions.
type known struct {
	mu     sync.Mutex // protects following fields
	places []store.Position
	lost   bool // places overflowed, so the next claim must do a full search
}

func (k *known) add(places []store.Position) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.places = append(k.places, places...)
	if len(k.places) > maxWaiting { // the lane is not claiming
		k.places, k.lost = nil, true
	}
}

// merge adds what a scout found. What does not fit is left for the next scout.
func (k *known) merge(places []store.Position) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.places = store.FirstPositions(append(k.places, places...), maxScouted+maxKnown)
}

// take removes and returns up to maxKnown positions, in queue order. It returns false if some were lost to an overflow.
func (k *known) take() ([]store.Position, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.places = store.FirstPositions(k.places, maxWaiting)
	n := min(len(k.places), maxKnown)
	out, all := k.places[:n:n], !k.lost
	k.places, k.lost = k.places[n:], false
	return out, all
}

// clear discards the positions before a full search, which does not need them.
func (k *known) clear() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.places, k.lost = nil, false
}
