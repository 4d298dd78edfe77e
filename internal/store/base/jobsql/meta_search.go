package jobsql

import (
	"bytes"

	"github.com/coppicehq/coppice/internal/reserved"
)

// This file has every search of the text of a job's metadata (docs/internals/reserved.md). Statements search the text because
// parsing it is slow, and fails for some JSON that the column accepts. Indexes contain some of these expressions, and the planner
// uses such an index only for the same expression, so do not change their spelling.

// These are for unqualified rows.
const (
	// HasInputs is true of a job that was inserted blocked.
	HasInputs = `(meta::text ~ '[{,] *"` + reserved.AfterPattern + `": *"[[]') IS TRUE`
	// HasPassedOn is true of a job that also waits for the dependencies of a step that an operator skipped.
	HasPassedOn = `(strpos(meta::text, '"` + reserved.PassedOn + `":') > 0) IS TRUE`
	// IsOptional is true of a step whose run goes on if it dies.
	IsOptional = `((strpos(meta::text, '"` + reserved.Optional + `":') > 0) IS TRUE)`
	// IsRowOfSteps is true of a row of a pipeline file that has inner steps.
	IsRowOfSteps = `((strpos(meta::text, '"` + reserved.Last + `":') > 0) IS TRUE)`
	// hasConditions is true of a step that a result may skip.
	hasConditions = `strpos(meta::text, '"` + reserved.If + `":') > 0`
	// HasNeeds is true of a step that declares needs.
	HasNeeds = `(meta::text ~ '[{,] *"` + reserved.NeedsPattern + `": *"[[]') IS TRUE`
	// BlockedLeaf is true of a blocked job that will not start as a finalizer.
	BlockedLeaf = Blocked + ` AND strpos(meta::text, '"` + reserved.OpenMillis + `"') = 0`
	// StartsAsFinalizer is true of a job that was inserted blocked, and is a finalizer once it is unblocked.
	StartsAsFinalizer = `strpos(meta::text, '"` + reserved.OpenMillis + `"') > 0`
	// IsProducer is true of the job of a pipeline's Stream. Like the triggers, it also accepts a key that ends in the reserved one.
	IsProducer = `(strpos(meta::text, '` + reserved.Producer + `":') > 0) IS TRUE`
	// HasProducerKey is IsProducer for the exact key.
	HasProducerKey = `(strpos(meta::text, '"` + reserved.Producer + `":') > 0) IS TRUE`
	// HasFailureJob is true of a root with a failure job.
	HasFailureJob = `strpos(meta::text, '"` + reserved.OnFailure + `":') > 0`
	// HasUndoJob is true if that job undoes the tree's work.
	HasUndoJob = `strpos(meta::text, '"` + reserved.OnFailureUndoes + `":') > 0`
	// FailsOnStall is true if that job also applies to a stall.
	FailsOnStall = `meta::text ~ '"` + reserved.OnFailureWhenPattern + `": *"[a-z,]*stalled'`
	// MayHaveSchedule is true of all jobs of a scheduled run, not only of its root. Parse the metadata to be sure.
	MayHaveSchedule = `strpos(meta::text, '` + reserved.Schedule + `') > 0`
	// HasRelatives is true of a root whose retry matters to other trees: it may be a scheduled run, a rerun or a failure job, or have one.
	HasRelatives = `(` + MayHaveSchedule + ` OR ` + HasFailureJob + ` OR strpos(meta::text, '"` + reserved.FailedTree + `":') > 0
		OR strpos(meta::text, '"` + reserved.RerunOf + `":') > 0)`
	// MetaToInherit is the text of the metadata if it may have a key that new children inherit, and otherwise NULL.
	MetaToInherit = `CASE WHEN strpos(meta::text, '` + reserved.Subject + `') > 0 OR strpos(meta::text, '` + reserved.Origin + `') > 0
		OR strpos(meta::text, '` + reserved.Share + `') > 0 OR ` + MayHaveSchedule + ` THEN meta::text END`
	// MayExpect is true of a job that expects signals. Parse the metadata to be sure.
	MayExpect = `strpos(meta::text, '"` + reserved.Expect + `"') > 0`
	hasEarly  = `strpos(meta::text, '"` + reserved.EarlyPrefix + `') > 0`
)

// These are for the row j.
const (
	// ShareKey is the job's share key, or NULL. It parses only a meta that may have one. Go escapes U+2028 and U+2029,
	// which a database in another encoding than UTF-8 cannot decode, so they count as spaces. Stored indexes contain it: see [FairIndex].
	ShareKey = `CASE WHEN strpos(j.meta::text, '"` + reserved.Share + `"') > 0 THEN CASE WHEN strpos(j.meta::text, 'u202') = 0 THEN j.meta
		ELSE regexp_replace(j.meta::text, E'(\\\\u)202[89]', E'\\10020', 'g')::json END ->> '` + reserved.Share + `' END`
	// FannedOut is true if the job fanned out in round 0.
	FannedOut = `(strpos(j.meta::text, ` + fannedOutEntry + `) > 0) IS TRUE`
	// hasFannedOut is [FannedOut] for an unqualified row.
	hasFannedOut = `(strpos(meta::text, '"` + reserved.FannedOut + `":"' || id || '"') > 0) IS TRUE`
	// ReusedFrom is the job of which the row j is a rerun's copy, or NULL.
	ReusedFrom = `substring(j.meta::text FROM '[{,] *"` + reserved.ReusedFromPattern + `": *"([0-9]{1,18})"')::bigint`
	// LacksStep is true of a job that is cancelled because it lost a signal step.
	LacksStep = `(strpos(j.meta::text, '"` + reserved.MissingStep + `":') > 0) IS TRUE`
	// MayHaveTrace is true of a job with a trace context. Parse the metadata to be sure.
	MayHaveTrace = `strpos(j.meta::text, '"` + reserved.TraceParent + `"') > 0`
)

// These are for the row r.
const (
	// RootMayHaveSchedule is [MayHaveSchedule] for a root.
	RootMayHaveSchedule = `strpos(r.meta::text, '` + reserved.Schedule + `') > 0`
	// RootIsNoFailureJob is true of a root that has metadata and is not a failure job.
	RootIsNoFailureJob = `strpos(r.meta::text, '"` + reserved.FailedTree + `":') = 0`
	// FailedTreeOfRoot is the tree for which a failure job was inserted, or NULL.
	FailedTreeOfRoot = `substring(r.meta::text FROM '"` + reserved.FailedTreePattern + `": *"([0-9]{1,18})"')::bigint`
	// MayKeepSignals is true of a job that keeps early signals. Parse the metadata to be sure.
	MayKeepSignals = `strpos(r.meta::text, '"` + reserved.EarlyPrefix + `') > 0`
)

func hasMetaKey(meta, key string) string { return `strpos(` + meta + `::text, '` + key + `') > 0` }

func metaValue(meta, key string) string {
	return `coalesce(CASE WHEN ` + hasMetaKey(meta, key) + ` THEN ` + meta + ` ->> '` + key + `' END, '') COLLATE "C"`
}

// RequiresChildren is true if a job's metadata has the policy tree.MissingCancel. It avoids parsing, which may fail.
func RequiresChildren(meta string) string {
	return `(` + meta + `::text ~ '[{,] *"` + reserved.OnMissingPattern + `": *"cancel"') IS TRUE`
}

// MetaHasInputs is [HasInputs] for a job's stored metadata.
func MetaHasInputs(meta []byte) bool {
	before, _, found := bytes.Cut(meta, []byte(`"`+reserved.After+`":`))
	return found && !bytes.HasSuffix(before, []byte(`\`))
}
