package dlq

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/decision"
	"github.com/coppicehq/coppice/internal/util/twin"
	"github.com/coppicehq/coppice/tree"
)

var (
	// ErrNoReason is returned by [Letters.Dismiss] if By.Reason is empty, except in a dry run.
	ErrNoReason = decision.ErrNoReason
	// ErrBadResult is wrapped by the error of [Letters.Complete] for a result that is not JSON or exceeds [tree.MaxResultBytes].
	ErrBadResult = decision.ErrBadResult
)

// Decision selects the entries to dismiss, undismiss or complete. The entries of a tree change in one transaction. After an
// error, the result reports what was changed, and the call is safe to repeat.
type Decision struct {
	// Filter must not be empty ([ErrAll]). Those of its IDs that are not entries are refused. Dismissed entries cannot be
	// selected by cause ([ErrBadFilter]).
	Filter Filter
	// DryRun reports what would happen, and neither changes nor locks anything.
	DryRun bool
	// MaxMatched fails the call with [ErrTooManyMatches] if more entries match. Nil means no limit.
	MaxMatched *int64
	// Strict fails the call with [tree.ErrStrict], before any change, if there is a finding or an entry would be refused.
	Strict bool
}

// Decided is the result of a [Decision].
type Decided struct {
	Matched     int       // entries that the filter selects
	Changed     int       // those of them that were not refused
	Finalizers  int       // live finalizers that go on without them or with their results; for Undismiss, that regain them
	Cancelled   int       // live ancestors and dependents that are cancelled, because they require a dismissed entry
	DeadParents int       // parents that are dead letters, and go on only after a retry
	Orphans     int       // dead letters whose parents are dismissed without them
	Refused     []Refusal // the entries that stay as they are

	Undecided     int // for Complete, those of Changed whose once-only work was in doubt
	LeftUndecided int // for Complete, the refused entries whose once-only work stays in doubt; a retry that allows that would repeat it

	Expired     int                  // for Undismiss, the entries past their retention, which the next purge removes
	FailureJobs *tree.FailurePreview // for Dismiss, the failure jobs of the trees that are cancelled; nil: none

	outlook gate.Outlook
}

// Findings returns, for [Letters.Complete], what the steps that it lets start would do that the caller may not expect.
func (d *Decided) Findings() []tree.Finding { return gate.Merge(d.outlook.Findings) }

// Releases returns, for [Letters.Complete], up to 1,000 steps of other runs that wait for the entries, directly or not.
func (d *Decided) Releases() []tree.StepRef { return slices.Clone(d.outlook.Releases) }

func decided(r decision.Result, err error) (*Decided, error) {
	return &Decided{
		Matched: r.Matched, Changed: r.Changed, Finalizers: r.Finalizers, Cancelled: r.Cancelled, DeadParents: r.DeadParents, Orphans: r.Orphans,
		Refused: twin.Of[[]Refusal](r.Refused), Undecided: r.Undecided, LeftUndecided: r.LeftUndecided,
		Expired: r.Expired, FailureJobs: r.FailureJobs, outlook: r.Outlook,
	}, err
}

// Dismiss records that dead letters must never run. They leave the dead-letter queue, so no retry restores them and nothing counts
// them, and end as cancelled: their parents and dependents treat them as missing ([tree.OnMissing]). They stay as evidence, with
// their errors and logs and regardless of retention; see [Letters.Dismissed]. Errors: [ErrNoReason].
func (l *Letters) Dismiss(ctx context.Context, by By, d Decision) (*Decided, error) {
	return decided(decision.Dismiss(ctx, l.db, twin.Of[decision.Request](d), by))
}

// Undismiss makes dismissed entries dead letters again. It refuses one whose parent or dependents have started without it or
// were cancelled ([RefusedActedOn]). Retention applies again, counted from the job's death.
func (l *Letters) Undismiss(ctx context.Context, by By, d Decision) (*Decided, error) {
	return decided(decision.Undismiss(ctx, l.db, twin.Of[decision.Request](d), by))
}

// DeleteDismissed permanently removes dismissed entries, with their errors and logs.
func (l *Letters) DeleteDismissed(ctx context.Context, by By, d Decision) (*Decided, error) {
	return decided(decision.Delete(ctx, l.db, twin.Of[decision.Request](d), by))
}

// Complete ends dead letters as if their handlers had returned result, which is JSON; null means none. Their parents and
// dependents go on with it. It is encrypted if the store has keys. This cannot be undone. Errors: [ErrBadResult].
func (l *Letters) Complete(ctx context.Context, by By, d Decision, result json.RawMessage) (*Decided, error) {
	return decided(decision.Complete(ctx, l.db, twin.Of[decision.Request](d), result, by))
}

// Dismissal is a dismissed dead letter.
type Dismissal struct {
	Entry Entry     // as it was, without Orphan and PurgeAt
	At    time.Time // when it was dismissed
	By    By        // by whom and why
}

// Dismissed is [Letters.List] for dismissed entries. It ignores Page.Quick, and cannot select by cause ([ErrBadFilter]).
func (l *Letters) Dismissed(ctx context.Context, f Filter, p Page) (list []Dismissal, next string, err error) {
	found, next, err := decision.List(ctx, l.db, f.internal(), deadletter.Page(p))
	return twin.Of[[]Dismissal](found), next, err
}
