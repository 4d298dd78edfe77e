package deadletter

import (
	"cmp"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// MaxRestoreEntries is how many dead letters one call may name.
const MaxRestoreEntries = 10_000

// MaxRestores is the restore limit: how many times a job may be restored and die again before a restore requires
// [RestoreOptions.Again]. An edit, a snooze or a fan-out resets the count. The index dead_jobs_often also contains this number.
const MaxRestores = 5

// RestoreOptions control how dead letters are restored. dlq.Options documents the fields.
type RestoreOptions struct {
	Only           bool          `json:"only,omitempty"`
	Detach         bool          `json:"detach,omitempty"`
	Reopen         bool          `json:"reopen,omitempty"`
	Again          bool          `json:"again,omitempty"`
	SkipSuperseded bool          `json:"skip_superseded,omitempty"`
	SupersededBy   string        `json:"superseded_by,omitempty"`
	Release        bool          `json:"release,omitempty"`
	AllowUndone    bool          `json:"allow_undone,omitempty"`
	Allow          tree.Allow    `json:"allow,omitempty"`
	Delay          time.Duration `json:"delay_ns,omitempty"`
	Spread         time.Duration `json:"spread_ns,omitempty"`
	Priority       *int          `json:"priority,omitempty"`
	Strict         bool          `json:"strict,omitempty"`

	bulk      int64       // the bulk operation that restores; zero: none
	monitored bool        // the bulk's canary or stop condition counts the restored jobs
	edit      *Edit       // applied to the single entry after its restore; nil: none
	filter    *DeadFilter // the request that the entries are part of; nil: they are the whole request
	plainOnly bool        // see Request.PlainOnly
	isAdvice  bool        // see AsAdvice
	foundBy   *DeadFilter // it has found the entries, although they are given by id; nil: none
	limits    PartLimits  // see Piecemeal
	part      *part       // nil: the entries are no part of a Division
	previewed bool        // the first check of Strict is done
	compared  *comparison // set by Compare

	requestedAt time.Time // when a retry by id began, if it takes several transactions
	stepDone    string    // in a plan, the effect that an edit of all the entries will mark as done
}

// skips reports whether superseded dead letters are cancelled.
func (o *RestoreOptions) skips() bool { return o.SkipSuperseded || o.SupersededBy != "" }

// CheckOptions reports what is wrong with the options, or nil.
func CheckOptions(o RestoreOptions) error {
	if o.SupersededBy != "" {
		if _, err := where.ParseField(o.SupersededBy); err != nil {
			return validate.About("superseded_by", err)
		}
	}
	return cmp.Or(o.Allow.Check(), checkDelay("delay", o.Delay), checkDelay("spread", o.Spread), checkPriority(o.Priority))
}

func checkDelay(name string, d time.Duration) error {
	if d < 0 || d > tree.MaxDuration {
		return fmt.Errorf("coppice: the %s %v is outside 0 to %v", name, d, tree.MaxDuration)
	}
	return nil
}

// Restored is the result of a restore. dlq.Retried documents the fields.
type Restored struct {
	Entries          int             `json:"entries"`
	Trees            int             `json:"trees"`
	Jobs             int             `json:"jobs"`
	Waiting          int             `json:"waiting"`
	Again            int             `json:"again"`
	Stopped          int             `json:"stopped"`
	Reopened         int             `json:"reopened"`
	Detached         int             `json:"detached"`
	Keys             int             `json:"keys"`
	Held             int             `json:"held"`
	Released         int             `json:"released"`
	Skipped          int             `json:"skipped"`
	Cancelled        int             `json:"cancelled"`
	Left             int             `json:"left"`
	AlreadyRerun     int             `json:"already_rerun,omitempty"`
	GivenUp          int             `json:"given_up,omitempty"`
	BesideFailureJob int             `json:"beside_failure_job,omitempty"`
	Refused          []Refusal       `json:"refused"`
	Roots            []tree.ID       `json:"-"`
	Woken            []string        `json:"-"`
	Workers          []tree.WorkerID `json:"-"`

	byFilter      bool          // the refused entries were not named
	cancelling    []tree.ID     // trees that need a cascade
	editApplied   bool          // the entry was restored with RestoreOptions.edit
	detachedTrees []int64       // trees of detached orphans that still have dead letters
	leftByTree    map[int64]int // dead letters left per tree; set with Only, which may restore a tree in parts
	liveParents   []int64       // see LiveParents
	tried         []int64       // see Tried
	outlook       gate.Outlook  // of the scheduled runs
}

// noteSelection follows the refusals of a restore or a plan.
func (r *Restored) noteSelection(o RestoreOptions) {
	r.byFilter = len(r.Refused) > 0 && !o.namesEntries()
}

// LiveParents returns the live and reopened jobs that regained children in a step of a bulk retry.
func LiveParents(r *Restored) []int64 { return r.liveParents }

// Tried returns what a step of a bulk retry adds to its canary: each restored tree, or with Only the tree of each restored entry.
func Tried(r *Restored) []int64 {
	if r.tried == nil {
		return pgdb.Bigints(r.Roots)
	}
	return r.tried
}

// Add merges the result of a later restore into r.
func (r *Restored) Add(more *Restored) {
	r.liveParents = append(r.liveParents, more.liveParents...)
	r.tried = append(r.tried, more.tried...)
	r.outlook = r.outlook.Plus(more.outlook)
	r.Entries += more.Entries
	r.Trees += more.Trees
	r.Jobs += more.Jobs
	r.Waiting += more.Waiting
	r.Again += more.Again
	r.Stopped += more.Stopped
	r.Reopened += more.Reopened
	r.Detached += more.Detached
	r.Keys += more.Keys
	r.Held += more.Held
	r.Released += more.Released
	r.Skipped += more.Skipped
	r.Cancelled += more.Cancelled
	r.cancelling = append(r.cancelling, more.cancelling...)
	r.Left += more.Left
	r.AlreadyRerun += more.AlreadyRerun
	r.GivenUp += more.GivenUp
	r.BesideFailureJob += more.BesideFailureJob
	r.byFilter = r.byFilter || more.byFilter
	r.editApplied = r.editApplied || more.editApplied
	r.Refused = append(r.Refused, more.Refused...)
	r.Roots = pgdb.Union(r.Roots, more.Roots)
	r.Woken = pgdb.Union(r.Woken, more.Woken)
	r.Workers = pgdb.Union(r.Workers, more.Workers)
	r.detachedTrees = append(r.detachedTrees, more.detachedTrees...)
	for root, left := range more.leftByTree {
		if before, again := r.leftByTree[root]; again {
			r.Trees--
			r.Left -= before
		}
		if r.leftByTree == nil {
			r.leftByTree = map[int64]int{}
		}
		r.leftByTree[root] = left
	}
}

// checkRequest validates the actor and the number of named entries.
func checkRequest(ids []tree.ID, by storetype.By) error {
	return cmp.Or(by.Check(), checkEntryCount(len(ids)))
}

func checkEntryCount(n int) error {
	if n > MaxRestoreEntries {
		return fmt.Errorf("coppice: %d entries; at most %d at a time", n, MaxRestoreEntries)
	}
	return nil
}
