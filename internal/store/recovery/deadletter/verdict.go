package deadletter

import (
	"maps"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/util/human"
)

// Tally is what a retry has done with its selection, or would do. The exit code of a command, the API's field shortfall and the Err
// methods all follow from it.
type Tally struct {
	Named     bool  // it selects by id
	Restored  int64 // dead letters
	Skipped   int64 // dead letters that it cancelled as superseded, on request
	Cancelled int64 // jobs that it cancelled for want of a child or dependency
	Lost      int64 // dead letters that were purged or deleted before their turn

	RefusedBy map[RefusedBecause]int64
	Refusals  []Refusal // all of them, or else as [FirstRefusals] leaves them
}

// Shortfalls says why a retry has failed, in counts only. It returns nothing for one that has done its selected work.
//
// A dead letter that stays does not always make a failure. A script that runs "dlq retry --all" every hour would then fail forever over
// one orphan, or over an approval that somebody has rejected, and nobody would notice the payment that waits for a decision. But whoever
// names dead letters expects those to run, so such a retry also fails if it changes nothing.
func (t Tally) Shortfalls() (reasons []string) {
	if t.Lost > 0 {
		reasons = append(reasons, "it did not restore at least "+human.Count(t.Lost)+" of its dead letters, which were purged or deleted before it reached them")
	}
	if t.Cancelled > 0 && t.Skipped == 0 { // otherwise newer jobs have replaced them
		reasons = append(reasons, "it cancelled "+human.Plural(t.Cancelled, "job")+" for want of a child or dependency")
	}
	var refused int64
	var codes []string
	for _, because := range slices.Sorted(maps.Keys(t.RefusedBy)) {
		if t.RefusedBy[because] > 0 && t.failsOn(because) {
			refused += t.RefusedBy[because]
			codes = append(codes, string(because))
		}
	}
	if refused > 0 {
		reasons = append(reasons, "it refused "+human.Count(refused)+" of its entries ("+strings.Join(codes, ", ")+")")
	}
	return reasons
}

// Failing returns those of the listed refusals that make the retry fail.
func (t Tally) Failing() []Refusal {
	return slices.DeleteFunc(slices.Clone(t.Refusals), func(r Refusal) bool { return !t.missesAllNamed() && !r.fails() })
}

func (t Tally) missesAllNamed() bool { return t.Named && t.Restored+t.Skipped == 0 }

func (t Tally) failsOn(because RefusedBecause) bool {
	if because == RefusedNotDead && !t.missesAllNamed() {
		return slices.ContainsFunc(t.Refusals, func(r Refusal) bool { return r.Because == because && r.fails() })
	}
	return t.missesAllNamed() || Refusal{Because: because}.fails()
}

// fails reports whether a refusal leaves work undone that nobody has decided against.
func (r Refusal) fails() bool {
	switch r.Because {
	case RefusedNotDead: // somebody else has retried, completed or dismissed it, unless there is no trace of it
		return r.State == ""
	case RefusedRejected, RefusedWithRejected, RefusedGivenUp: // a person has said no
		return false
	case RefusedRerun, RefusedRequired, RefusedRelatedRun: // another job or run has taken its place
		return false
	case RefusedInputsGone: // an orphan
		return false
	default:
		return !r.Because.orphaned()
	}
}

// FirstRefusals cuts a list to n. It first drops those that are no failure, so that a thousand orphans cannot hide one that is.
func FirstRefusals(refused []Refusal, n int) []Refusal {
	if len(refused) <= n {
		return refused
	}
	room := n // for those that are no failure
	for _, r := range refused {
		if r.fails() {
			room--
		}
	}
	first := make([]Refusal, 0, n)
	for _, r := range refused {
		if !r.fails() {
			room--
		}
		if len(first) < n && (r.fails() || room >= 0) {
			first = append(first, r)
		}
	}
	return first
}

// tally counts the refusals that the result lists.
func (r *Restored) tally() Tally {
	t := Tally{
		Named: !r.byFilter, Restored: int64(r.Jobs), Skipped: int64(r.Skipped), Cancelled: int64(r.Cancelled),
		RefusedBy: map[RefusedBecause]int64{}, Refusals: r.Refused,
	}
	for _, refusal := range r.Refused {
		t.RefusedBy[refusal.Because]++
	}
	return t
}

// TallyOf returns the tally of a plan, or of one that [WithResult] has updated.
func TallyOf(p *RestorePlan) Tally {
	t := p.tally()
	for because, n := range p.RefusedBy {
		t.RefusedBy[because] = int64(n)
	}
	return t
}
