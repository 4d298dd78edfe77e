package dlq

import (
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
)

// Filter selects the dead letters that match every field that is set. The zero value matches all of them. Its IsZero
// method reports whether no field is set, and its Check method validates it without using the database. Fields:
//
//   - IDs ([]tree.ID): at most [MaxFilterIDs] jobs, in any order. Nil matches any job; an empty list matches none.
//   - Queue, Kind (string): the exact name.
//   - Reason (tree.Reason): why the job died.
//   - RootID, ParentID (tree.ID): the job's root or parent, which may be in any state.
//   - Fingerprint (string): the complete [tree.Fingerprint] of the error.
//   - Causes ([]string): at most [MaxFilterCauses] ids from [Letters.Causes], of which the job must have one. Nil matches
//     any job. An empty list matches none, and neither does an id that no dead letter has. A [dlqtype.Variant] has such an id too.
//   - ExcludeCauses ([]string): at most [MaxFilterCauses] ids of causes that the job must not have. A retry still
//     restores such a job along with an entry of its tree, unless the option Only is set. A delete, a dismissal, a completion and
//     the end of an exemption fail with [ErrBadFilter] if no dead letter has one of the ids.
//   - Orphans (bool): only jobs with an ancestor that has completed, was cancelled or no longer exists.
//   - RootsOnly (bool): excludes children. A job that never had children is a root too.
//   - Text (string): a literal substring of the error, of at most [MaxFilterText] characters. Case is ignored.
//   - Args (json.RawMessage): JSON that the args must contain, by the rules of PostgreSQL's jsonb, in at most
//     [MaxFilterArgs] bytes. Args with a number that jsonb cannot represent never match.
//   - Tags ([]string): tags that must all be present. The job may have others too.
//   - Queues, Kinds, Fingerprints ([]string): the job must have one of the values. Nil matches any job; an empty list
//     matches none. A list has at most [MaxFilterIDs] values, and none may be empty or zero.
//   - Reasons ([]tree.Reason): likewise.
//   - RootIDs, ParentIDs ([]tree.ID): likewise.
//   - Subjects, Origins ([]string): likewise.
//   - Impacts ([]tree.Impact): likewise, by the mapping of origins at the time of each read.
//   - AllTexts ([]string): further values of Text, all of which must match.
//   - AllArgs ([]json.RawMessage): further values of Args, all of which must match.
//   - Where ([]string): conditions such as "args.site=7" or "log~accepted", all of which must hold (docs/reference/selecting.md).
//     A job for which one cannot be evaluated never matches; [Letters.Unevaluated] counts those.
//   - FailedAfter, FailedBefore (time.Time): bounds on when the job died, inclusive and exclusive respectively, in the
//     years 1 to 9999. Zero means no bound.
//   - MinAttempts, MaxAttempts (int): inclusive bounds on the attempts started. Zero means no bound.
//   - Kept (*bool): whether the dead letter is exempt from retention. Nil matches both.
//   - All (bool): confirms that every dead letter is intended; see [ErrAll]. It does not override the other fields.
type Filter = deadletter.DeadFilter

// Limits of a [Filter].
const (
	MaxFilterIDs  = deadletter.MaxFilterIDs  // 10,000 values in each list
	MaxFilterText = deadletter.MaxFilterText // 512 characters of Text
	MaxFilterArgs = deadletter.MaxFilterArgs // 8 KiB of Args

	MaxFilterCauses = deadletter.MaxFilterCauses // 100 values in Causes, and in ExcludeCauses
)

// ErrBadFilter is wrapped by the error returned for an invalid [Filter]. The message gives the reason.
var ErrBadFilter = jobsql.ErrBadFilter

// ErrAll is returned when an operation is given an empty filter. Set the filter's All field to act on every
// dead letter.
var ErrAll = deadletter.ErrAll
