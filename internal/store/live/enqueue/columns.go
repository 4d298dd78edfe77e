package enqueue

import (
	"time"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// jobColumns are the columns of jobs that an insert writes. The INSERT statements, COPY and replaceSQL are built from them.
var jobColumns = []column{ // never assigned, and too costly to build for each insert
	// The job's place in its tree.
	mandatory("id", "bigint", (*newJob).id).jobID().notReplaced(),
	mandatory("root_id", "bigint", (*newJob).rootID).jobID().notReplaced(),
	nullable("parent_id", "bigint", (*newJob).parentID).jobID().notReplaced(),
	nullable("parent_round", "integer", (*newJob).parentRound).notReplaced(),
	nullable("child_key", "text", func(j *newJob) *string { return pgdb.OrNull(j.ChildKey) }).notReplaced(),
	defaulted("pending", "integer", 0, func(j *newJob) int32 { return int32(j.Children) }).notReplaced(),
	defaulted("round", "integer", 0, (*newJob).round).notReplaced(),
	computed("held", `n.held IS TRUE`, unless(false, (*newJob).held), sparse("held", "boolean", (*newJob).held)).notReplaced(),
	computed("hold_below", `n.held IS TRUE`, unless(false, (*newJob).held)).notReplaced(),
	timeAfter("seal_by", "seal_ms", func(j *newJob) time.Duration { return sealTimeout(j.Spec) }).notReplaced(),
	computed("sealed", `NOT `+unsealed, unless(true, func(j *newJob) bool { return isSealed(j.Spec) })).notReplaced(),
	nullable("blocked_on", "text", func(j *newJob) *string { return blockedOn(j.Spec) }).notReplaced(),

	// What it does. A replaced job keeps its tick, and a child its inputs and what it inherited unless the spec has its own.
	mandatory("kind", "text", func(j *newJob) string { return j.Kind }),
	computed("args", `n.args::json`, always(func(j *newJob) []byte { return j.Args }),
		dense("args", "text", func(j *newJob) string { return string(j.Args) })),
	computed("tags", `n.tags::text[]`, unless(nil, (*newJob).tags),
		sparse("tags", "text", func(j *newJob) *string { return arrayLiteral(j.Tags) })),
	computed("meta", `n.meta::json`, unless(nil, (*newJob).meta), sparse("meta", "text", (*newJob).meta)).
		replacedBy(jobsql.MetaKeeping()).
		inChild(childMeta()),
	nullable("dedup_key", "text", (*newJob).dedupKey).notReplaced(),
	nullable("dedup_ms", "bigint", (*newJob).dedupMillis),
	nullable("once_ms", "bigint", (*newJob).onceMillis),
	nullable("once_key", "text", (*newJob).onceKey),

	// When it runs. A replaced child keeps its tree's limit, and stays blocked if it was.
	mandatory("queue", "text", func(j *newJob) string { return j.Queue }),
	computed("priority", `n.priority`, unless(0, func(j *newJob) int16 { return int16(j.Priority) }),
		dense("priority", "integer", func(j *newJob) int32 { return int32(j.Priority) })),
	computed("state", `CASE WHEN n.pending > 0 OR `+unsealed+` THEN 'waiting' `+readyOrScheduled,
		always(func(j *newJob) string { return string(j.state()) })).replacedBy(`CASE WHEN j.state = 'waiting' THEN j.state ` + readyOrScheduled),
	computed("run_at", `greatest(n.due_at, `+millisLater("delay_ms")+`, now())`,
		copier{needed: (*newJob).isDelayed, value: func(j *newJob) any { return j.runAt() }}, sparse("due_at", "timestamptz", (*newJob).dueAt),
		sparse("delay_ms", "bigint", func(j *newJob) *int64 { return orNullMillis(j.Delay) })),
	timeAfter("deadline_at", "deadline_ms", func(j *newJob) time.Duration { return j.Deadline }),
	nullable("group_key", "text", func(j *newJob) *string { return pgdb.OrNull(j.GroupKey) }),
	nullable("limit_key", "text", (*newJob).limitKey).inChild(childLimitKey),
	nullable("tree_limit", "integer", (*newJob).treeLimit).inChild(`j.tree_limit`),
	nullable("tree_level", "integer", (*newJob).treeLevel).inChild(`j.tree_level`),

	// How it is retried and how it ends.
	mandatory("max_attempts", "integer", func(j *newJob) int32 { return int32(j.MaxAttempts) }),
	nullable("timeout_ms", "bigint", func(j *newJob) *int64 { return orNullMillis(j.Timeout) }),
	nullable("max_age_ms", "bigint", func(j *newJob) *int64 { return orNullMillis(j.MaxAge) }),
	nullable("backoff_base_ms", "bigint", ofBackoff(func(b *tree.Backoff) int64 { return pgdb.MillisUp(b.Base) })),
	nullable("backoff_cap_ms", "bigint", ofBackoff(func(b *tree.Backoff) int64 { return pgdb.MillisUp(b.Cap) })),
	nullable("backoff_factor", "real", ofBackoff(func(b *tree.Backoff) float32 { return float32(b.Factor) })),
	nullable("backoff_jitter", "real", ofBackoff(func(b *tree.Backoff) float32 { return float32(b.Jitter) })),
	defaulted("on_dead", "text", string(tree.Wait), func(j *newJob) string { return string(j.OnDead) }),
	defaulted("on_lost", "text", string(tree.LostRetry), func(j *newJob) string { return string(j.OnLost) }),
	defaulted("tolerate_count", "integer", 0, func(j *newJob) int32 { return int32(j.Tolerate) }),
	defaulted("tolerate_ratio", "real", 0, func(j *newJob) float32 { return float32(j.TolerateRatio) }),
	computed("skip_on_timeout", `nullif(n.skip_on_timeout, false)`, unless(nil, func(j *newJob) *bool { return pgdb.OrNull(j.SkipOnTimeout) }),
		sparse("skip_on_timeout", "boolean", func(j *newJob) bool { return j.SkipOnTimeout })),
	nullable("keep_ms", "bigint", (*newJob).keepMillis),
}

// unsealed is the opposite of [isSealed], for the row n.
const unsealed = `(n.seal_ms IS NOT NULL OR n.blocked_on IS NOT NULL OR n.kind = '` + tree.SignalKind + `')`

const readyOrScheduled = `WHEN coalesce(n.delay_ms, 0) > 0 OR n.due_at > now() THEN 'scheduled' ELSE 'ready' END`

// column says how each kind of statement writes a column of jobs.
type column struct {
	name    string
	arrays  []array // the parameters that it adds to the row n
	insert  string  // its value, in terms of n
	replace string  // its value when n replaces the job j; "": unchanged
	isID    bool    // it holds a job's id, which the statement may have to allocate
	copier  copier
}

// computed returns a column whose value is an SQL expression. COPY has no expressions, so c must compute the same.
func computed(name, expression string, c copier, arrays ...array) column {
	return column{name: name, arrays: arrays, insert: expression, replace: expression, copier: c}
}

// mandatory returns a column that is always sent.
func mandatory[T any](name, sqlType string, value func(*newJob) T) column {
	return computed(name, "n."+name, always(value), dense(name, sqlType, value))
}

// defaulted returns a column that has the given default in the schema.
func defaulted[T comparable](name, sqlType string, defaultValue T, value func(*newJob) T) column {
	return computed(name, "n."+name, unless(defaultValue, value), dense(name, sqlType, value))
}

// nullable returns a column that is NULL by default.
func nullable[T any](name, sqlType string, value func(*newJob) *T) column {
	return computed(name, "n."+name, unless(nil, value), sparse(name, sqlType, value))
}

// timeAfter returns a column for a time after the insert. The duration is sent in the array millis.
func timeAfter(name, millis string, d func(*newJob) time.Duration) column {
	return computed(name, millisLater(millis), unless(nil, func(j *newJob) *time.Time { return j.after(d(j)) }),
		sparse(millis, "bigint", func(j *newJob) *int64 { return orNullMillis(d(j)) }))
}

// millisLater counts from the start of the statement, because the caller's transaction may be much older.
func millisLater(millis string) string {
	return `statement_timestamp() + n.` + millis + ` * interval '1 millisecond'`
}

func (c column) jobID() column {
	c.isID = true
	return c
}

func (c column) replacedBy(expression string) column {
	c.replace = expression
	return c
}

func (c column) notReplaced() column { return c.replacedBy("") }

// inChild gives the column another value if the replaced job is a child.
func (c column) inChild(expression string) column {
	return c.replacedBy(`CASE WHEN j.parent_id IS NULL THEN ` + c.replace + ` ELSE ` + expression + ` END`)
}
