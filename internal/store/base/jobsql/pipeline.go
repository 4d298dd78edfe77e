package jobsql

// A pipeline's run is recognized by its shape, which is the same whether it was inserted from Go or as JSON,
// and with or without encryption.

// mayBeRun is true if job p had a checkpoint when it last fanned out, and has no more children than a pipeline has stages.
const mayBeRun = `p.round_checkpoint IS NOT NULL AND ` + ChildCount + ` BETWEEN p.round AND p.round + 1000`

// isStage is true if child c has the kind that a pipeline gives the stage of run p that its key names.
const isStage = `c.kind = p.kind || '.' || c.child_key`

// IsBegunRun is true if the live or dead job p is the run of a pipeline that has given its args to a stage. It reads the
// children of likely runs, by results_pkey, jobs_tree and dead_jobs_tree.
const IsBegunRun = `(` + mayBeRun + ` AND (SELECT true FROM (
		SELECT kind, child_key FROM {s}.results WHERE parent_id = p.id
		UNION ALL SELECT kind, child_key FROM {s}.jobs WHERE root_id = p.root_id AND parent_id = p.id
		UNION ALL SELECT kind, child_key FROM {s}.dead_jobs WHERE root_id = p.root_id AND parent_id = p.id OFFSET 0) c
	WHERE ` + isStage + ` LIMIT 1) IS TRUE)`
