package period

const (
	// LatestRerun is the newest tree in the chain of reruns of row r of period_runs, which may be its own. It uses the indexes of reruns.
	LatestRerun = `coalesce((SELECT max(root_id) FROM {s}.reruns
		WHERE original_id = (SELECT original_id FROM {s}.reruns WHERE root_id = r.root_id)), r.root_id)`

	// CurrentWithoutPeriod is true if run r has no period because of its other params, and was neither cancelled nor rerun. Only its tree
	// has those params, so it stops counting when that expires. It also uses the primary keys and history_id.
	CurrentWithoutPeriod = `(CASE WHEN r.kind IS NULL AND r.state <> 'cancelled' THEN r.root_id = ` + LatestRerun + ` AND (
		SELECT true FROM {s}.jobs WHERE id = r.root_id UNION ALL SELECT true FROM {s}.dead_jobs WHERE id = r.root_id
		UNION ALL SELECT true FROM {s}.history WHERE id = r.root_id LIMIT 1) END IS TRUE)`
)

// namedDay is the midnight in UTC of the date in the value that run m names. The server would reject the year 0.
const namedDay = `(substring(m.named_value FROM '^[1-9][0-9]{3}-..-..') || 'Z')::timestamptz`

// NeedsNamedPeriod is true for a row e of need_edges that needs the period which run m only names. The range allows for any zone, and
// lets it use need_edges_upstream.
const NeedsNamedPeriod = `e.upstream = m.schedule AND e.value = m.named_value
	AND e.starts_at BETWEEN ` + namedDay + ` - interval '23 hours' AND ` + namedDay + ` + interval '47 hours'`
