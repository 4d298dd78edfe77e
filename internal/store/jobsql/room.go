package jobsql

// EligibleKeyed is EligibleUnkeyed for jobs with a group or a limit that are not parked. It matches jobs_keyed.
const EligibleKeyed = Eligible + ` AND (j.group_key IS NOT NULL OR j.limit_key IS NOT NULL)`

// CapacityFreed is true if capacity was freed for parked jobs: there is a mark of queue $1, or a rate has a new
// token.
const CapacityFreed = `(EXISTS (SELECT FROM {s}.marks m WHERE m.queue = $1::text)
		OR EXISTS (SELECT FROM {s}.limits l WHERE l.retry_queue = $1::text AND l.retry_at <= now()))`

// BucketTokens is how many tokens the bucket of a limit l has now. If the clock was put back it loses none.
const BucketTokens = `least(l.burst, l.tokens + l.rate * greatest(0, extract(epoch FROM clock_timestamp() - l.refilled_at)))`

// LimitCapacity is the free capacity of limit l: how many more jobs may start. It counts running jobs using
// jobs_limit_running.
const LimitCapacity = `greatest(0, least(
		CASE WHEN l.max_running IS NULL THEN 2147483647
			ELSE l.max_running - (SELECT count(*) FROM {s}.jobs r WHERE r.limit_key = l.key AND r.state = 'running') END,
		CASE WHEN l.rate IS NULL THEN 2147483647 ELSE floor(` + BucketTokens + ` + 1e-9) END))::bigint`

// FromGroupHead selects the job f whose turn it is in the group of a row j: the one that runs, or else the one
// with the lowest id (jobs_group).
const FromGroupHead = `FROM {s}.jobs f WHERE f.group_key = j.group_key AND f.state <> 'waiting'
			ORDER BY CASE WHEN f.state = 'running' THEN 0 ELSE f.id END LIMIT 1`

// IsGroupHead is true for a ready row j of jobs if its group, if any, lets it start.
const IsGroupHead = `(j.group_key IS NULL OR j.id = (SELECT f.id ` + FromGroupHead + `))`

// ParkedForLimit is true for a row j of jobs that is parked because its limit has no capacity. Jobs parked behind
// others of their group are left out: there may be any number of them, and only the first can start. It is
// the condition of the index jobs_limit_parked.
const ParkedForLimit = `j.parked AND NOT j.held AND NOT j.followed`
