package dlq

import (
	"encoding/json"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/twin"
	"github.com/coppicehq/coppice/tree"
)

// Filter selects the dead letters that match every field that is set. The zero value matches all of them.
type Filter struct {
	// IDs has at most 10,000 jobs, in any order. Nil matches any job; an empty list matches none.
	IDs []tree.ID `json:"ids,omitzero"`

	Queue    string      `json:"queue,omitempty"`     // the exact name
	Kind     string      `json:"kind,omitempty"`      // likewise
	Reason   tree.Reason `json:"reason,omitempty"`    // why the job died
	RootID   tree.ID     `json:"root_id,omitempty"`   // the job's root, which may be in any state
	ParentID tree.ID     `json:"parent_id,omitempty"` // its parent, likewise

	Fingerprint string `json:"fingerprint,omitempty"` // the complete [tree.Fingerprint] of the error

	// Causes has at most 100 ids from [Letters.Causes], of which the job must have one. Nil matches any job. An empty list matches
	// none, and neither does an id that no dead letter has. A [dlqtype.Variant] has such an id too.
	Causes []string `json:"causes,omitzero"`
	// ExcludeCauses has at most 100 ids of causes that the job must not have. A retry still restores such a job along with an
	// entry of its tree, unless the option Only is set. A delete, a dismissal, a completion and the end of an exemption fail with [ErrBadFilter]
	// if no dead letter has one of the ids.
	ExcludeCauses []string `json:"exclude_causes,omitempty"`

	// Orphans selects only jobs with an ancestor that has completed, was cancelled or no longer exists.
	Orphans bool `json:"orphans,omitempty"`
	// RootsOnly excludes children. A job that never had children is a root too.
	RootsOnly bool `json:"roots_only,omitempty"`
	// Text is a literal substring of the error, of at most 512 characters. Case is ignored, by Unicode simple folding,
	// whatever the database's locale.
	Text string `json:"text,omitempty"`
	// Args is JSON that the args must contain, by the rules of PostgreSQL's jsonb, in at most 8 KiB. Args with a number that
	// jsonb cannot represent never match.
	Args json.RawMessage `json:"args,omitempty"`
	Tags []string        `json:"tags,omitempty"` // tags that must all be present. The job may have others too.

	// The job must have one of the values in each of these lists. Nil matches any job; an empty list matches none. A list has at most
	// 10,000 values, and none may be empty or zero.
	Queues       []string      `json:"queues,omitzero"`
	Kinds        []string      `json:"kinds,omitzero"`
	Reasons      []tree.Reason `json:"reasons,omitzero"`
	Fingerprints []string      `json:"fingerprints,omitzero"`
	RootIDs      []tree.ID     `json:"root_ids,omitzero"`
	ParentIDs    []tree.ID     `json:"parent_ids,omitzero"`
	Subjects     []string      `json:"subjects,omitzero"`
	Origins      []string      `json:"origins,omitzero"`
	Impacts      []tree.Impact `json:"impacts,omitzero"` // by the mapping of origins at the time of each read

	AllTexts []string          `json:"all_texts,omitempty"` // further values of Text, all of which must match
	AllArgs  []json.RawMessage `json:"all_args,omitempty"`  // further values of Args, all of which must match

	// Where lists conditions such as "args.site=7" or "log~accepted", all of which must hold (docs/reference/selecting.md). A job for which one
	// cannot be evaluated never matches; [Letters.Unevaluated] counts those.
	Where []string `json:"where,omitempty"`

	// FailedAfter (inclusive) and FailedBefore (exclusive) bound when the job died, in the years 1 to 9999. Zero means no bound.
	FailedAfter  time.Time `json:"failed_after,omitzero"`
	FailedBefore time.Time `json:"failed_before,omitzero"`

	MinAttempts int `json:"min_attempts,omitempty"` // of the attempts started, inclusive; zero: no bound
	MaxAttempts int `json:"max_attempts,omitempty"` // likewise

	Kept *bool `json:"kept,omitempty"` // whether the dead letter is exempt from retention. Nil matches both.

	// All confirms that every dead letter is intended; see [ErrAll]. It does not override the other fields.
	All bool `json:"all,omitempty"`
}

// IsZero reports whether no field is set, not even All.
func (f Filter) IsZero() bool { return f.internal().IsZero() }

// Check validates the filter without using the database. Errors: [ErrBadFilter].
func (f Filter) Check() error { return f.internal().Check() }

func (f Filter) internal() deadletter.DeadFilter { return twin.Of[deadletter.DeadFilter](f) }

// ErrBadFilter is wrapped by the error returned for an invalid [Filter]. The message gives the reason.
var ErrBadFilter = jobsql.ErrBadFilter

// ErrAll is returned when an operation is given an empty filter. Set the filter's All field to act on every
// dead letter.
var ErrAll = deadletter.ErrAll
