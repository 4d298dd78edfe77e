package enqueue

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// parentLink identifies the existing job under which a fan-out's roots are inserted. With nil, they start new trees.
type parentLink struct {
	parent int64
	root   int64 // the root of the parent's tree
	round  int32 // the parent's round that the children belong to
	held   bool  // the new jobs inherit the parent's hold
	unrun  bool  // the parent was inserted open, and has not run
	bulk   int64 // the parent's bulk operation; 0: none

	inherited inheritedMeta
	level     int32 // the tree_level of its children; 0: the tree has no limit
	treeLimit int32 // the parent's tree_limit
	requires  required
}

// newJob is a spec that is being inserted. Its methods compute the values of jobColumns.
type newJob struct {
	*tree.Spec
	index int // in the plan
	plan  *tree.Plan
	ids   []int64 // one for each spec of the plan
	link  *parentLink
	clock *copyClock // only for COPY

	keyless bool // it does not take its dedup key
}

// appendJobs appends the specs of a plan. The jobs of one INSERT may come from several plans.
func appendJobs(jobs []newJob, plan *tree.Plan, ids []int64, link *parentLink) []newJob {
	jobs = slices.Grow(jobs, len(plan.Specs))
	for i := range plan.Specs {
		jobs = append(jobs, newJob{Spec: &plan.Specs[i], index: i, plan: plan, ids: ids, link: link})
	}
	return jobs
}

func (j *newJob) id() int64 { return j.ids[j.index] }

func (j *newJob) parentID() *int64 {
	switch {
	case j.Parent >= 0:
		return &j.ids[j.Parent]
	case j.link != nil:
		return &j.link.parent
	}
	return nil
}

func (j *newJob) rootID() int64 {
	if j.link != nil {
		return j.link.root
	}
	return j.ids[j.Root]
}

// parentRound returns the parent's round that the job belongs to, or nil if that is the round in which the parent was inserted.
func (j *newJob) parentRound() *int32 {
	if j.link == nil || j.Parent >= 0 || j.link.unrun {
		return nil
	}
	return &j.link.round
}

func (j *newJob) round() int32 {
	if j.Finalizes || j.Blocked() {
		return 1
	}
	return 0
}

func (j *newJob) held() bool { return j.link != nil && j.link.held }

// meta returns the metadata as it is stored, with what the job inherits from an existing parent.
func (j *newJob) meta() *string {
	if j.link == nil {
		return metaJSON(j.Meta)
	}
	return metaJSON(j.link.inherited.addTo(j.Meta))
}

// ofBackoff reads a field of a job's backoff, if it has one.
func ofBackoff[T any](field func(*tree.Backoff) T) func(*newJob) *T {
	return func(j *newJob) *T {
		if j.Backoff == nil {
			return nil
		}
		return new(field(j.Backoff))
	}
}

// orNullMillis converts d to milliseconds, mapping zero to NULL (unset) and any negative duration to -1 (none).
func orNullMillis(d time.Duration) *int64 {
	if d == 0 {
		return nil
	}
	if d < 0 {
		return new(int64(-1))
	}
	return new(pgdb.MillisUp(d))
}

func (j *newJob) keepMillis() *int64 {
	if j.KeepFor == nil {
		return nil
	}
	return new(pgdb.MillisUp(*j.KeepFor))
}

func (j *newJob) dedupKey() *string {
	if j.keyless {
		return nil
	}
	return pgdb.OrNull(j.DedupKey)
}

func (j *newJob) dedupMillis() *int64 {
	if j.keyless {
		return nil
	}
	return orNullMillis(j.DedupFor)
}

// onceMillis is 0 for a step or a row, whose work is remembered for as long as its period.
func (j *newJob) onceMillis() *int64 {
	if !j.Once && j.OnceFor == 0 {
		return nil
	}
	return new(pgdb.MillisUp(j.OnceFor))
}

func (j *newJob) onceKey() *string {
	if j.OnceFor == 0 {
		return nil
	}
	return &j.DedupKey
}

func (j *newJob) dueAt() pgtype.Timestamptz {
	if j.DueAt.IsZero() {
		return pgtype.Timestamptz{}
	}
	return pgtype.Timestamptz{Time: j.DueAt, Valid: true} // truncated to microseconds when sent
}

// arrayLiteral writes elements as a PostgreSQL array, for a parameter that is itself an element of one.
func arrayLiteral(elements []string) *string {
	if len(elements) == 0 {
		return nil
	}
	var b strings.Builder
	b.WriteByte('{')
	for i, w := range elements {
		if i > 0 {
			b.WriteByte(',')
		}
		b.WriteByte('"')
		for j := range len(w) {
			if w[j] == '"' || w[j] == '\\' {
				b.WriteByte('\\')
			}
			b.WriteByte(w[j])
		}
		b.WriteByte('"')
	}
	b.WriteByte('}')
	return new(b.String())
}

func metaJSON(meta map[string]string) *string {
	if _, given := meta[reserved.FannedOut]; given { // only a fan-out records that, since the workers of pipeline files rely on it
		meta = maps.Clone(meta)
		delete(meta, reserved.FannedOut)
	}
	if len(meta) == 0 {
		return nil
	}
	raw, _ := json.Marshal(meta) // a map of strings always encodes
	return new(string(raw))
}
