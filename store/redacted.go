package store

import "context"

// Hidden replaces every value that a [Store.Redacted] store withholds. In JSON values it appears as a JSON string.
const Hidden = "(hidden)"

// hiddenJSON is Hidden where JSON is expected.
const hiddenJSON = `"` + Hidden + `"`

// hiddenQuote is Hidden where the error of another job is quoted.
const hiddenQuote = "`" + Hidden + "`"

// SetHidden sets whether a queue's job data and error texts are hidden from a [Store.Redacted] store, which the coppice
// command uses. It takes effect immediately, including for finished jobs. It returns false if nothing changed. Locks:
// the queue's row.
func (s *Store) SetHidden(ctx context.Context, queue string, hidden bool, by By) (bool, error) {
	if !hidden {
		return s.switchQueue(ctx, queue, by, "queue_unhide", `
			UPDATE {s}.queues SET hidden = false WHERE name = $1::text AND hidden RETURNING true`, queue)
	}
	return s.switchQueue(ctx, queue, by, "queue_hide", `
		INSERT INTO {s}.queues AS q (name, hidden) VALUES ($1::text, true)
		ON CONFLICT (name) DO UPDATE SET hidden = true WHERE NOT q.hidden RETURNING true`, queue)
}

// hides returns the condition for redacting a job's data. Queries must return all such data through discreetly or
// discreetJSON, so that only this condition decides. queue is an expression for the job's queue; an unknown queue
// counts as hidden. {redact} is a constant to the planner, so unredacted stores pay nothing.
func hides(queue string) string {
	return `{redact} AND coalesce((SELECT hidden FROM {s}.queues WHERE name = ` + queue + `), ` + queue + ` IS NULL)`
}

// failurePrefix matches the start of a failureError, up to the quoted error. Its first group is the queue, as JSON.
const failurePrefix = `job [0-9]+ died in queue ("([^"\\\\]|\\\\.)*"): `

// discreetly redacts a text expression, such as an error. NULL and "" are unchanged. If the text quotes the error of a
// job in a hidden queue, the quotation is redacted; that reads all of queues_pkey, once per statement.
func discreetly(text, queue string) string {
	return `CASE WHEN ` + text + ` <> '' AND ` + hides(queue) + ` THEN '` + Hidden + `'
		WHEN {redact} AND ` + text + ` LIKE 'job %' AND substring(` + text + ` FROM E'^` + failurePrefix + `')
			IN (SELECT to_json(name)::text FROM {s}.queues WHERE name > '' AND hidden)
		THEN substring(` + text + ` FROM E'^(` + failurePrefix + `)') || '` + hiddenQuote + `' ELSE ` + text + ` END`
}

// discreetJSON redacts a json expression. NULL is unchanged.
func discreetJSON(value, queue string) string {
	return `CASE WHEN ` + value + ` IS NOT NULL AND ` + hides(queue) + ` THEN '` + hiddenJSON + `'::json ELSE ` + value + ` END`
}

// queueOfJob selects the queue of job $1 in any state, using jobs_pkey, dead_jobs_pkey and history_id.
const queueOfJob = `coalesce((SELECT queue FROM {s}.jobs WHERE id = $1), (SELECT queue FROM {s}.dead_jobs WHERE id = $1),
	(SELECT queue FROM {s}.history WHERE id = $1 LIMIT 1))`
