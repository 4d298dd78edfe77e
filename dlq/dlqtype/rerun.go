package dlqtype

import "github.com/coppicehq/coppice/tree"

// RerunOptions is store.RerunOptions, which documents the fields, in the form in which a bulk rerun stores them.
type RerunOptions struct {
	From           tree.ID         `json:"-"`
	FromKey        string          `json:"from,omitempty"`
	FansOut        map[string]bool `json:"fans_out,omitempty"`
	AllowUndone    bool            `json:"allow_undone,omitempty"`
	UndoReused     bool            `json:"undo_reused,omitempty"`
	Again          bool            `json:"again,omitempty"`
	RepeatOnceOnly bool            `json:"repeat_once_only,omitempty"`
	Skip           []string        `json:"skip,omitempty"`
	Repeat         []string        `json:"repeat,omitempty"`
	Allow          tree.Allow      `json:"allow,omitempty"`
	Replace        bool            `json:"replace,omitempty"`
	Strict         bool            `json:"-"`
	DryRun         bool            `json:"-"`
}

// RerunBulk holds what only a bulk rerun has. The entries of such an operation are the trees that its plan accepted. Its Trees field
// counts those that it has rerun, Jobs the jobs that run again, and CanaryTrees lists new trees.
type RerunBulk struct {
	Where        []string `json:"where"`            // as in store.RerunBulkSpec
	Queues       []string `json:"queues,omitempty"` // likewise
	RerunOptions          // how it reruns each tree

	Unevaluated int64         `json:"unevaluated,omitempty"` // as in store.RerunBulkPlan
	Downstream  bool          `json:"downstream,omitempty"`  // store.Store.StartDownstream started it, so Where describes only where its plan began
	LeftUndone  string        `json:"left_undone,omitempty"` // why its plan makes it fail, besides the refused trees, such as periods that are left out
	Outcomes    RerunOutcomes `json:"outcomes,omitzero"`     // counted when the operation is read, and zero in reports of progress
}

// RerunOutcomes counts what has become of the trees that a bulk rerun inserted, even if their history has expired.
type RerunOutcomes struct {
	Completed  int64 `json:"completed"`  // the root completed
	Failed     int64 `json:"failed"`     // the root died, or the tree is stalled
	Cancelled  int64 `json:"cancelled"`  // the root was cancelled
	Live       int64 `json:"live"`       // in progress, or waiting for its turn
	Unknown    int64 `json:"unknown"`    // not recorded, as for trees that were inserted before the schema had outcomes
	Waiting    int64 `json:"waiting"`    // of Live, those that have nothing to do until a need is met
	Incomplete int64 `json:"incomplete"` // of Completed, those that lack some of their jobs
}
