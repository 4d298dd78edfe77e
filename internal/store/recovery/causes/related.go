package causes

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// How many earlier attempts are read.
const (
	tracedJobs     = 1_500 // in all, but at least minJobs of each cause
	tracedPerCause = 100
	attemptsPerJob = 6
)

// When one set of causes joins another.
const (
	minShare     = 0.25 // of its jobs met a cause outside it
	minPairShare = 0.08 // met that other set. An outage with many texts spreads its jobs over them.
	minJobs      = 3    // met a cause outside it, unless half of them did
)

// attemptsSQL reads the distinct errors of each job's last attempts, using job_errors_job. It takes no locks.
const attemptsSQL = `SELECT DISTINCT u.id, e.error FROM unnest($1::bigint[], $2::integer[]) AS u(id, n)
	CROSS JOIN LATERAL (SELECT error FROM {s}.job_errors WHERE job_id = u.id ORDER BY at DESC LIMIT u.n) e`

// causeSet is some causes, by their indexes in the list, and the examined jobs that died of them.
type causeSet struct {
	causes []int
	count  int64
	jobs   []*tracedJob
}

type tracedJob struct {
	letter deadletter.Examined
	weight float64 // the dead letters that it stands for
	met    []int   // causes of its attempts
}

// readEncounters returns a set for each cause. Attempts before a retry belong to an earlier incident and do not count. Neither do
// those before a fatal error, which is a verdict on the job and no part of an outage that delayed it.
func readEncounters(ctx context.Context, s *deadletter.CauseScan, samples []*sample) (sets []*causeSet, err error) {
	var ids []int64
	var attempts []int32
	jobs, index := map[tree.ID]*tracedJob{}, map[string]int{}
	for i, own := range samples {
		sets, index[own.ID] = append(sets, &causeSet{causes: []int{i}, count: own.Count}), i
		n := min(len(own.letters), max(minJobs, min(tracedPerCause, tracedJobs/len(samples))/(1+len(own.Error)/(4*bytesPerWork))))
		for _, e := range shuffled(own.letters)[:n] {
			jobs[e.ID] = &tracedJob{letter: e, weight: float64(own.Count) / float64(n)}
			sets[i].jobs = append(sets[i].jobs, jobs[e.ID])
			if own.byText && e.Attempt > 1 && e.Reason != tree.ReasonFatal {
				ids, attempts = append(ids, int64(e.ID)), append(attempts, int32(min(e.Attempt, attemptsPerJob)))
			}
		}
	}
	if _, err := s.Tx.Exec(ctx, pgdb.TxOptions{Plan: pgdb.FixedPlan}.Settings()); err != nil {
		return nil, err
	}
	var id tree.ID
	var text string
	return sets, pgdb.QueryTx(ctx, pgdb.PgxTx(s.Tx), s.DB.SQL(attemptsSQL), []any{ids, attempts}, pgdb.ScanEach([]any{&id, &text}, func() {
		e := jobs[id].letter
		if text == e.Error {
			return
		}
		e.Error, e.Fingerprint = text, tree.Fingerprint(text)
		met, _ := s.CauseOf(e)
		if i, listed := index[met]; listed {
			jobs[id].met = append(jobs[id].met, i)
		}
	}))
}

// shuffled returns the dead letters in a repeatable order that is unrelated to their times.
func shuffled(letters []deadletter.Examined) []deadletter.Examined {
	out := slices.Clone(letters)
	rand.New(rand.NewPCG(0, 0)).Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
	return out
}

// fold merges the sets, smallest first, until none has a partner. A set joins only one other and is then judged together with it, so
// a few jobs that met two large causes do not connect them.
func fold(sets []*causeSet) []*causeSet {
	setOf := slices.Clone(sets)
	for merged := true; merged; {
		merged = false
		sets = slices.DeleteFunc(sets, func(s *causeSet) bool { return s.causes == nil })
		slices.SortStableFunc(sets, func(a, b *causeSet) int { return cmp.Compare(b.count, a.count) })
		for _, s := range slices.Backward(sets) {
			into := s.partner(setOf)
			if into == nil {
				continue
			}
			for _, i := range s.causes {
				setOf[i] = into
			}
			into.causes, into.jobs, into.count = append(into.causes, s.causes...), append(into.jobs, s.jobs...), into.count+s.count
			*s, merged = causeSet{}, true
		}
	}
	return sets
}

// partner returns the other set that most of the jobs met, if enough did.
func (s *causeSet) partner(setOf []*causeSet) (best *causeSet) {
	shares, outside, jobs := map[*causeSet]float64{}, 0.0, 0
	for _, job := range s.jobs {
		seen := []*causeSet{s}
		for _, i := range slices.Sorted(slices.Values(job.met)) {
			if other := setOf[i]; !slices.Contains(seen, other) {
				seen = append(seen, other)
				shares[other] += job.weight / float64(s.count)
				if shares[other] > shares[best] {
					best = other
				}
			}
		}
		if len(seen) > 1 {
			outside, jobs = outside+job.weight/float64(s.count), jobs+1
		}
	}
	if outside < minShare || shares[best] < minPairShare || jobs < minJobs && outside < 0.5 {
		return nil
	}
	return best
}

func (r *Report) summarize(sets []*causeSet) []dlqtype.RelatedCauses {
	return pgdb.Column(sets, func(s *causeSet) dlqtype.RelatedCauses {
		slices.Sort(s.causes)
		largest := r.List.Causes[s.causes[0]]
		out := dlqtype.RelatedCauses{Headline: largest.Common, Count: s.count, First: largest.First, Deaths: make([]int64, Intervals)}
		for _, i := range s.causes {
			c := r.List.Causes[i]
			out.Causes, out.Estimated = append(out.Causes, c.ID), out.Estimated || c.Estimated
			out.Kinds = appendNew(out.Kinds, c.Kinds)
			if c.First.Before(out.First) {
				out.First = c.First
			}
			if c.Last.After(out.Last) {
				out.Last = c.Last
			}
			for j, n := range r.Details[c.ID].Deaths {
				out.Deaths[j] += n
			}
		}
		return out
	})
}
