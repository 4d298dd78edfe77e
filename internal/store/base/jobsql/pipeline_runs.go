package jobsql

import "github.com/coppicehq/coppice/internal/params"

// LocalRunPrefix begins the name of the queue of each "coppice run".
const LocalRunPrefix = "coppice.run-"

// InPipelineFile is true if the job with this alias belongs to the run of a pipeline file. It uses the primary keys and history_id.
func InPipelineFile(job string) string {
	root := ` WHERE id = ` + job + `.root_id`
	return `(starts_with(` + job + `.queue, '` + LocalRunPrefix + `') OR starts_with(coalesce((SELECT kind FROM {s}.jobs` + root + `),
		(SELECT kind FROM {s}.dead_jobs` + root + `), (SELECT kind FROM {s}.history` + root + ` LIMIT 1), ''), '` + params.RootKindPrefix + `'))`
}

// ToleratesDeadRows is true if the live or dead job p is a step of a pipeline file that requires its rows, and tolerates those that are
// dead. It would run without them anyway, so it is not cancelled if they leave the dead-letter queue. They count as removed, and the
// trigger missing_dead_child lowers its tolerance by their number. It uses the primary keys.
func ToleratesDeadRows() string {
	return `CASE WHEN p.parent_id = p.root_id AND p.dead > 0 AND ` + RequiresChildren("p.meta") + `
			AND (p.dead <= p.tolerate_count OR (p.dead::float8 / greatest(` + ChildCount + `, 1))::real <= p.tolerate_ratio)
		THEN starts_with(p.queue, '` + LocalRunPrefix + `') OR starts_with(coalesce((SELECT kind FROM {s}.jobs WHERE id = p.root_id),
			(SELECT kind FROM {s}.dead_jobs WHERE id = p.root_id), ''), '` + params.RootKindPrefix + `') ELSE false END`
}
