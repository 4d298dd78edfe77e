package tree

import (
	"encoding/json"
	"time"
)

// Spec is one row to insert: a node after its options were applied, its args encoded and everything
// checked. Package store reads it; users describe jobs with [New].
type Spec struct {
	Parent        int               // index of the parent in the plan; -1 for a root
	Root          int               // index of the root in the plan
	Children      int               // number of children in the plan
	Finalizes     bool              // is a finalizer, even if it has no children
	Kind          string            // 1 to MaxKindBytes bytes
	Args          json.RawMessage   // at most MaxArgsBytes
	Queue         string            // 1 to MaxQueueBytes bytes
	Priority      int               // lower first
	Delay         time.Duration     // time from insertion until due; 0: at once
	DueAt         time.Time         // due time; zero: Delay applies
	MaxAttempts   int               // 1 to MaxAttemptLimit
	Timeout       time.Duration     // 0: the worker decides; NoTimeout: none
	MaxAge        time.Duration     // 0: none
	Backoff       *Backoff          // nil: the worker decides; otherwise only Jitter may be zero
	DedupKey      string            // "": none
	OnDuplicate   DuplicatePolicy   // Ignore, Replace or Skip
	ChildKey      string            // "": none
	Tags          []string          // at most MaxTags; nil: none
	Meta          map[string]string // at most MaxMetaBytes as JSON; nil: none
	KeepFor       *time.Duration    // nil: the queue decides; 0: keep nothing
	OnDead        DeadPolicy        // Wait, Proceed or Fail
	Tolerate      int               // dead children that count as settled, 0 to MaxNodes
	TolerateRatio float64           // the same as a fraction of all children, 0 to 1
	OnLost        LostPolicy        // LostRetry or LostDeadLetter
	GroupKey      string            // jobs of one group run one at a time, in order; "": none
	LimitKey      string            // jobs of one key share a limit; "": none
	Deadline      time.Duration     // time from insertion until the live subtree is cancelled; 0: never
	SealBy        time.Duration     // maximum time open to more children; 0: sealed
	SkipOnTimeout bool              // of a signal step: its timeout skips it
	MaxRunning    int               // of a root: how many jobs of its tree may run at once; 0: no limit
	Depth         int               // number of its ancestors in the plan

	// DedupFor is how long the job keeps its dedup key after it completes. Zero: not at all.
	DedupFor time.Duration
	// Once makes a step or one of its rows once-only. See [Once].
	Once bool
	// OnceFor is how long the completion of the work that DedupKey names is remembered. Zero: not at all. See [OnceFor].
	OnceFor time.Duration

	dedupSource      *dedupSource // until deriveDedupKey sets DedupKey
	expect           []string     // until checkSignals moves them to Meta
	after            []string     // see After
	needs            []Need
	failure          *FailureJob
	ordinal          int // among its siblings, or among the plan's roots
	hasDedup, hasKey bool
	hasGroup         bool
	blocked          bool
	isStep           bool // a child of a root, in the same plan
	isFailureJob     bool
	belowFailureJob  bool
	hasLimit         bool
	child            bool // has a parent, in the plan or in the database
}
