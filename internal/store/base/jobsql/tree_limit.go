package jobsql

// A limited tree (tree.MaxRunning) has tree_limit and tree_level in all its jobs, and its root's tree_limit applies. See
// docs/internals/claim.md, Limited trees.
const (
	// OwnLimitKey is the limit key that a row was inserted with, or ''.
	OwnLimitKey = `coalesce(nullif(limit_key, '` + TreeOnlyKey + `'), '')`

	// TreeLimit is the limit of tree t.root_id (jobs_pkey, dead_jobs_pkey), or NULL if it has none.
	TreeLimit = `nullif(coalesce((SELECT r.tree_limit FROM {s}.jobs r WHERE r.id = t.root_id),
		(SELECT r.tree_limit FROM {s}.dead_jobs r WHERE r.id = t.root_id)), 0)`
	// RunningInTree counts the running jobs of limited tree t.root_id (jobs_tree_limit, which the order forces).
	RunningInTree = `(SELECT count(*) FROM (
		SELECT FROM {s}.jobs r WHERE r.root_id = t.root_id AND r.tree_limit IS NOT NULL AND r.state = 'running' ORDER BY r.queue) r)`

	// UnparkTrees aggregates the limited trees of rows for an unpark request.
	UnparkTrees = `array_agg(root_id) FILTER (WHERE tree_limit IS NOT NULL)`
)

// TreeOnlyKey is the limit_key of a job in a limited tree that has no limit of its own. It makes the job keyed, and is
// not a valid key for users.
const TreeOnlyKey = " "
