package store

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/signals"
	"github.com/coppicehq/coppice/tree"
)

// Crowd is a summary of a tree's jobs that have the same decisive reason for not running. Each job is counted once. The
// one for [BecauseDead] counts the dead letters that stall their parents.
type Crowd struct {
	Because Because
	// Key is the jobs' common queue, kind, group, limit or circuit, as in [Obstacle]. It is empty if the reason has no
	// key or Keys is more than one.
	Key string
	// Keys is the number of keys that it covers, at least one. For each reason, the ten keys with the most jobs are
	// listed separately and the rest are combined.
	Keys  int
	Count int // how many jobs; never zero
	// AtLeast is set if Count is a lower bound because not all jobs were examined.
	AtLeast bool
	In      time.Duration // time until the first is due (BecauseDue, BecauseCircuit) or has a token (BecauseLimit)
	First   tree.ID       // BecauseGroup: the job that comes first
	Jobs    []tree.ID     // some of them, at most three
}

const (
	sampleSize       = 2_500 // jobs examined at each end of a tree
	maxLookups       = 500   // for each of groups, limits, queues and stalled parents
	maxKeysPerReason = 10    // keys that are listed separately
	maxExamples      = 3     // jobs listed per summary
)

// sampledJob holds the fields that determine why a live job does not run.
type sampledJob struct {
	ID, Parent         tree.ID
	State              tree.State
	Queue, Kind        string
	Group, Limit       string
	Held, Closing      bool
	Finalizes          bool
	Stalled, Unsettled bool // blocked by dead letters; has live children
	Due                time.Duration
	Worker             tree.WorkerID
	Circuit            string // the circuit that postponed it, if it is scheduled
	Signal             string // the signal that it waits for
	Blocked, Encrypted bool   // by dependencies; only by an encrypted condition
	Suspect            bool   // if it is running: one that waits to run alone
	Needs              bool   // it waits for them
}

// sample reads the tree's root (jobs_pkey) and its live jobs from both ends (jobs_tree). more is set if some may have
// been left out. It takes no locks.
func (x *explainer) sample(root tree.ID) (jobs []sampledJob, more bool) {
	read := func(where string, args ...any) []sampledJob {
		return collect[sampledJob](x, `
			SELECT id, coalesce(parent_id, 0), state, queue, kind, coalesce(group_key, ''), `+jobsql.OwnLimitKey+`, held,
				closing IS NOT NULL, round > 0, dead > 0 AND (stalled_at IS NOT NULL OR pending = 0 AND sealed), pending > 0,
				`+pgdb.NanosBetween("now()", "run_at")+`, coalesce(worker_id, 0), coalesce(circuit, ''), `+signals.NameSQL+`,
				`+jobsql.Blocked+`, `+jobsql.AwaitsDecryption+` IS TRUE,
				CASE WHEN state = 'running' THEN started_at IS NULL AND `+jobsql.MaxSuspects+` = 0
					ELSE `+jobsql.MaxSuspects+` IS NOT NULL END IS TRUE,
				(`+jobsql.Blocked+` AND `+jobsql.WaitsForNeeds("jobs.id")+`) IS TRUE
			FROM {s}.jobs WHERE `+where, args...)
	}
	jobs = read(`id = $1::bigint AND parent_id IS NULL`, int64(root))
	head := read(`root_id = $1::bigint AND parent_id IS NOT NULL ORDER BY parent_id, id LIMIT $2::integer`, int64(root), int32(sampleSize))
	if len(head) < sampleSize {
		return append(jobs, head...), false
	}
	last := head[len(head)-1]
	tail := read(`root_id = $1::bigint AND parent_id IS NOT NULL AND (parent_id, id) > ($2::bigint, $3::bigint)
		ORDER BY parent_id DESC, id DESC LIMIT $4::integer`, int64(root), int64(last.Parent), int64(last.ID), int32(sampleSize))
	slices.Reverse(tail)
	return slices.Concat(jobs, head, tail), len(tail) == sampleSize
}

// keySet is a set of up to maxLookups queue names, group keys or limit keys.
type keySet map[string]bool

// fits reports whether key is in the set or can be added.
func (s keySet) fits(key string) bool { return key == "" || s[key] || len(s) < maxLookups }

func (s keySet) add(key string) {
	if key != "" {
		s[key] = true
	}
}

// classifier holds the state that a tree's jobs share, which is read once for all of them.
type classifier struct {
	queues  map[string]queueState
	heads   map[string]groupHead
	limits  map[string]limitState
	workers workerStates
	tree    treeState
}

// classifier reads the state for the given jobs and returns the jobs that it covers. It omits those whose queue, group
// or limit would exceed maxLookups.
func (x *explainer) classifier(jobs []sampledJob) (_ *classifier, covered []sampledJob) {
	queues, groups, limits := keySet{}, keySet{}, keySet{}
	for _, j := range jobs {
		if j.State == tree.Ready || j.State == tree.Scheduled && j.Due <= 0 { // other jobs need no lookups
			if !queues.fits(j.Queue) || !groups.fits(j.Group) || !limits.fits(j.Limit) {
				continue
			}
			queues.add(j.Queue)
			groups.add(j.Group)
			limits.add(j.Limit)
		}
		covered = append(covered, j)
	}
	return &classifier{
		queues:  x.queueStates(slices.Sorted(maps.Keys(queues))...),
		heads:   x.groupHeads(slices.Sorted(maps.Keys(groups))...),
		limits:  x.limitStates(slices.Sorted(maps.Keys(limits))...),
		workers: x.workerStates(),
	}, covered
}

// classify returns the summary of a single job, with its decisive reason in the order of [Store.Explain]. A job that is
// running normally gets [BecauseRunning].
func (f *classifier) classify(j *sampledJob) Crowd {
	c := Crowd{Keys: 1, Count: 1, Jobs: []tree.ID{j.ID}}
	head, limit := f.heads[j.Group].ID, f.limits[j.Limit]
	switch {
	case j.State == tree.Running && f.workers.alive[j.Worker] && j.Suspect:
		c.Because = BecauseSuspect
	case j.State == tree.Running && f.workers.alive[j.Worker]:
		c.Because = BecauseRunning
	case j.State == tree.Running:
		c.Because = BecauseLost
	case j.Closing:
		c.Because = BecauseClosing
	case j.Held:
		c.Because = BecauseHeld
	case j.Needs:
		c.Because = BecauseNeeds
	case j.Encrypted:
		c.Because = BecauseEncrypted
	case j.Blocked:
		c.Because = BecauseDependencies
	case j.State == tree.Waiting && j.Stalled:
		c.Because = BecauseStalled
	case j.State == tree.Waiting && j.Unsettled:
		c.Because = BecauseChildren
	case j.State == tree.Waiting && j.Signal != "":
		c.Because, c.Key = BecauseSignal, j.Signal
	case j.State == tree.Waiting:
		c.Because = BecauseUnsealed
	case j.State == tree.Scheduled && j.Due > 0 && j.Circuit != "":
		c.Because, c.Key, c.In = BecauseCircuit, j.Circuit, j.Due
	case j.State == tree.Scheduled && j.Due > 0 && j.Suspect:
		c.Because = BecauseSuspect
	case j.State == tree.Scheduled && j.Due > 0:
		c.Because, c.In = BecauseDue, j.Due
	case f.queues[j.Queue].PausedAt != nil:
		c.Because, c.Key = BecausePaused, j.Queue
	case f.queues[j.Queue].full() && j.State == tree.Ready:
		c.Because, c.Key = BecauseQueueFull, j.Queue
	case j.Kind != tree.GroupKind && !f.workers.serves[j.Queue]:
		c.Because, c.Key = BecauseNoWorker, j.Queue
	case j.Kind != tree.GroupKind && !f.workers.handles[handlerKey{j.Queue, j.Kind, j.Finalizes}]:
		c.Because, c.Key = BecauseNoHandler, j.Kind
	case j.State == tree.Scheduled:
		c.Because = BecauseComeDue
	case head != 0 && head != j.ID:
		c.Because, c.Key, c.First = BecauseGroup, j.Group, head
	case limit.blocks():
		c.Because, c.Key, c.In = BecauseLimit, j.Limit, limit.NextToken
	case f.tree.full():
		c.Because = BecauseTreeFull
	default:
		c.Because = BecauseTurn
	}
	return c
}

// summarize groups the tree's live jobs by what blocks them.
func (x *explainer) summarize(out *TreeExplanation) {
	sample, more := x.sample(out.RootID)
	classifier, jobs := x.classifier(sample)
	classifier.tree = x.treeState(out.RootID)
	out.Looked, out.More = len(jobs), more || len(jobs) < len(sample)
	type reasonAndKey struct {
		reason Because
		key    string
	}
	groups := map[reasonAndKey]Crowd{}
	for _, j := range jobs {
		j.Stalled = j.Stalled || x.stalls[j.ID] != nil
		c := classifier.classify(&j)
		if c.Because == BecauseRunning {
			out.Running++
			continue
		}
		c.AtLeast = out.More
		key := reasonAndKey{c.Because, c.Key}
		if group, ok := groups[key]; ok {
			c = group.plus(c)
		}
		groups[key] = c
	}
	out.Crowds = largestGroups(slices.Collect(maps.Values(groups)))
	if dead := x.blockingDeadLetters(out.RootID); dead.Count > 0 {
		out.Crowds = append(out.Crowds, dead)
	}
}

// blockingDeadLetters summarizes the dead letters that stall up to maxLookups of the tree's parents (jobs_stalled). It
// takes no locks.
func (x *explainer) blockingDeadLetters(root tree.ID) Crowd {
	out := Crowd{Because: BecauseDead, Keys: 1}
	var parents []int64
	x.queryRow([]any{&out.Count, &out.AtLeast, &parents}, `
		SELECT coalesce(sum(dead), 0)::integer, count(*) = $2::integer, coalesce((array_agg(id))[1:$3::integer], '{}') FROM (
			SELECT id, dead FROM {s}.jobs WHERE root_id = $1::bigint AND `+jobsql.Stalled+`
			ORDER BY root_id, stalled_at LIMIT $2::integer) AS stalled`, int64(root), int32(maxLookups), int32(maxExamples))
	if out.Count > 0 {
		for _, j := range x.deadChildren(root, parents, maxExamples) {
			out.Jobs = append(out.Jobs, j.ID)
		}
	}
	return out
}

// plus returns c with the jobs of other added.
func (c Crowd) plus(other Crowd) Crowd {
	c.Count += other.Count
	c.In = min(c.In, other.In)
	c.Jobs = append(c.Jobs, other.Jobs[:min(len(other.Jobs), maxExamples-len(c.Jobs))]...)
	return c
}

// largestGroups sorts groups by size, combining all but the maxKeysPerReason largest for each reason.
func largestGroups(groups []Crowd) (out []Crowd) {
	bySize := func(a, b Crowd) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Because, b.Because), cmp.Compare(a.Key, b.Key))
	}
	slices.SortFunc(groups, bySize)
	seen, others := map[Because]int{}, map[Because]Crowd{}
	for _, c := range groups {
		if seen[c.Because]++; seen[c.Because] <= maxKeysPerReason {
			out = append(out, c)
			continue
		}
		if sum, ok := others[c.Because]; ok {
			c = sum.plus(c)
			c.Key, c.Keys, c.First = "", c.Keys+1, 0
		}
		others[c.Because] = c
	}
	out = slices.AppendSeq(out, maps.Values(others))
	slices.SortFunc(out, bySize)
	return out
}
