package store

import (
	"cmp"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Crowd is the set of a tree's jobs with the same decisive reason for not running. Each job is in one crowd. The
// [BecauseDead] crowd consists of dead letters that stall their parents.
type Crowd struct {
	Because Because
	// Key is the jobs' common queue, kind, group, limit or circuit, as in [Obstacle]. It is empty if the reason has no
	// key or Keys is more than one.
	Key string
	// Keys is the number of keys combined in this crowd, at least one. For each reason, the ten largest crowds are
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
	explainLook = 2_500 // jobs examined at each end of a tree
	crowdKeys   = 500   // maximum lookups each for groups, limits and queues
	crowdLines  = 10    // crowds listed separately per reason
	crowdJobs   = 3
)

// member holds the fields needed to assign a live job to a crowd.
type member struct {
	ID, Parent         int64
	State              tree.State
	Queue, Kind        string
	Group, Limit       string
	Held, Closing      bool
	Finalizes          bool
	Stalled, Unsettled bool // blocked by dead letters; has live children
	Due                time.Duration
	Worker             tree.WorkerID
	Circuit            string // the circuit that postponed it, if it is scheduled
}

// members reads jobs, in the order of member's fields.
func (x *explainer) members(where string, args ...any) (out []member) {
	x.read(`
		SELECT id, coalesce(parent_id, 0), state, queue, kind, coalesce(group_key, ''), coalesce(limit_key, ''), held, closing IS NOT NULL, round > 0,
			dead > 0 AND (stalled_at IS NOT NULL OR pending = 0 AND sealed), pending > 0, `+pgdb.NanosBetween("now()", "run_at")+`, coalesce(worker_id, 0), coalesce(circuit, '')
		FROM {s}.jobs `+where, args, func(rows pgx.Rows) (err error) {
		out, err = pgx.CollectRows(rows, pgx.RowToStructByPos[member])
		return err
	})
	return out
}

// crowds groups the tree's live jobs by what blocks them.
func (x *explainer) crowds(out *TreeExplanation) {
	root := int64(out.RootID)
	// Uses jobs_pkey, then jobs_tree from both ends of the tree. No locks.
	all := x.members(`WHERE id = $1::bigint AND parent_id IS NULL`, root)
	head := x.members(`WHERE root_id = $1::bigint AND parent_id IS NOT NULL ORDER BY parent_id, id LIMIT $2::integer`, root, int32(explainLook))
	all = append(all, head...)
	if len(head) == explainLook {
		last := head[len(head)-1]
		tail := x.members(`
			WHERE root_id = $1::bigint AND parent_id IS NOT NULL AND (parent_id, id) > ($2::bigint, $3::bigint)
			ORDER BY parent_id DESC, id DESC LIMIT $4::integer`, root, last.Parent, last.ID, int32(explainLook))
		out.More = len(tail) == explainLook
		slices.Reverse(tail)
		all = append(all, tail...)
	}
	facts, looked := x.facts(all)
	out.More = out.More || len(looked) < len(all)
	out.Looked = len(looked)
	found := map[crowdKey]*Crowd{}
	for i := range looked {
		looked[i].Stalled = looked[i].Stalled || x.stalls[tree.ID(looked[i].ID)] != nil
		c, id := facts.crowdOf(&looked[i]), tree.ID(looked[i].ID)
		if c.Because == BecauseRunning {
			out.Running++
			continue
		}
		in := found[crowdKey{c.Because, c.Key}]
		if in == nil {
			in, c.AtLeast = &c, out.More
			found[crowdKey{c.Because, c.Key}] = in
		}
		in.add(Crowd{Count: 1, In: c.In, Jobs: []tree.ID{id}})
	}
	out.Crowds = largest(found)
	if dead := x.stallers(root); dead.Count > 0 {
		out.Crowds = append(out.Crowds, dead)
	}
}

// stallers returns the dead letters that stall up to crowdKeys of the tree's parents. It counts them using jobs_stalled
// and finds examples using dead_jobs_tree. It takes no locks.
func (x *explainer) stallers(root int64) Crowd {
	out := Crowd{Because: BecauseDead, Keys: 1}
	var parents []int64
	x.one([]any{&out.Count, &out.AtLeast, &parents}, `
		SELECT coalesce(sum(dead), 0)::integer, count(*) = $2::integer, coalesce((array_agg(id))[1:$3::integer], '{}') FROM (
			SELECT id, dead FROM {s}.jobs WHERE root_id = $1::bigint AND `+jobsql.Stalled+`
			ORDER BY root_id, stalled_at LIMIT $2::integer) AS stalled`, root, int32(crowdKeys), int32(crowdJobs))
	if out.Count == 0 {
		return out
	}
	x.read(`
		SELECT d.id FROM unnest($2::bigint[]) AS u(parent)
		CROSS JOIN LATERAL (
			SELECT id FROM {s}.dead_jobs d WHERE d.root_id = $1::bigint AND d.parent_id = u.parent ORDER BY id LIMIT $3::integer) d
		LIMIT $3::integer`, []any{root, parents, int32(crowdJobs)}, func(rows pgx.Rows) (err error) {
		out.Jobs, err = pgx.CollectRows(rows, pgx.RowTo[tree.ID])
		return err
	})
	return out
}

// crowdKey tells crowds apart.
type crowdKey struct {
	because Because
	key     string
}

// add merges another crowd into c.
func (c *Crowd) add(more Crowd) {
	c.Count += more.Count
	c.In = min(c.In, more.In)
	for _, id := range more.Jobs {
		if len(c.Jobs) < crowdJobs {
			c.Jobs = append(c.Jobs, id)
		}
	}
}

// largest sorts crowds by size, combining all but the ten largest for each reason.
func largest(found map[crowdKey]*Crowd) (out []Crowd) {
	bySize := func(a, b Crowd) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Because, b.Because), cmp.Compare(a.Key, b.Key))
	}
	all := make([]Crowd, 0, len(found))
	for _, c := range found {
		all = append(all, *c)
	}
	slices.SortFunc(all, bySize)
	lines, rest := map[Because]int{}, map[Because]*Crowd{}
	for _, c := range all {
		switch lines[c.Because]++; {
		case lines[c.Because] <= crowdLines:
			out = append(out, c)
		case rest[c.Because] == nil:
			rest[c.Because] = &c
		default:
			in := rest[c.Because]
			in.add(c)
			in.Keys++
			in.Key, in.First = "", 0
		}
	}
	for _, c := range rest {
		out = append(out, *c)
	}
	slices.SortFunc(out, bySize)
	return out
}
