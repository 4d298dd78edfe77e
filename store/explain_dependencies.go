package store

import "github.com/coppicehq/coppice/internal/store/base/jobsql"

// dependencies explains a blocked job by its unfinished dependencies (jobs_child, dead_jobs_child), dead ones first, or else by its
// needs, its encrypted condition or its blocked parent.
func (x *explainer) dependencies() {
	// The ordered range rules out the other indexes with parent_id.
	const byKey = `WHERE parent_id = $1::bigint AND child_key BETWEEN k.key AND k.key ORDER BY child_key LIMIT 1`
	j := x.job
	jobs := collect[ObstacleJob](x, `SELECT d.* FROM unnest($2::text[]) AS k(key) CROSS JOIN LATERAL (
			(SELECT id, kind, state FROM {s}.jobs `+byKey+`)
			UNION ALL SELECT id, kind, state FROM (SELECT * FROM {s}.dead_jobs `+byKey+`) dead WHERE NOT `+jobsql.IsOptional+` LIMIT 1) d
		ORDER BY state <> 'dead', id`, int64(j.ParentID), j.After)
	o := Obstacle{Because: BecauseDependencies, Count: len(jobs), Most: len(j.After), Jobs: jobs[:min(len(jobs), maxObstacleJobs)]}
	switch {
	case len(jobs) > 0:
		x.queryRow([]any{&o.Key}, `SELECT child_key FROM {s}.jobs WHERE id = $1::bigint
			UNION ALL SELECT child_key FROM {s}.dead_jobs WHERE id = $1::bigint`, int64(jobs[0].ID))
	case x.needs():
		return
	case x.queryRow(nil, `SELECT FROM (SELECT * FROM {s}.jobs WHERE id = $1::bigint OFFSET 0) j WHERE `+jobsql.AwaitsDecryption, int64(j.ID)):
		o = Obstacle{Because: BecauseEncrypted}
	default:
		o.Indirect, o.Jobs = true, collect[ObstacleJob](x, `SELECT id, kind, state FROM {s}.jobs WHERE id = $1::bigint`, int64(j.ParentID))
	}
	x.add(o)
}
