// Package rekey counts stored payloads by their encryption key, and encrypts them again with the current one.
//
//   - places.go: the columns that hold payloads. A migration that adds such a column must be matched here.
//   - schedules.go: the args in the documents of schedules
//   - meta.go: the payloads of early signals and the args of failure jobs, in metadata
//   - usage.go: the counts
//   - rekey.go: the rewrite
package rekey

import (
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/joblog"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
)

// place is a table with payloads, whose rows are r in statements.
type place struct {
	table   string
	key     []string // bigint columns that an index begins with, and that identify a row
	columns []column
}

// column is a json column with payloads.
type column struct {
	name string
	// values is a FROM item that yields the column's payloads as v(value).
	values string
	// rewrite returns the column's content with each payload replaced by what f returns for it.
	rewrite func(kind string, stored []byte, f func(payload.Field, []byte) []byte) ([]byte, error)
}

func single(name string, field func(kind string) payload.Field) column {
	return column{
		name, `(SELECT r.` + name + `) v(value)`,
		func(kind string, stored []byte, f func(payload.Field, []byte) []byte) ([]byte, error) {
			return f(field(kind), stored), nil
		},
	}
}

func places() []place {
	job := func(more ...column) []column {
		return append([]column{
			single("args", payload.Args), single("checkpoint", payload.Checkpoint), single("round_checkpoint", payload.Checkpoint),
			{"steps", `(SELECT value FROM json_each(r.steps) WHERE value::text <> 'null') v(value)`, payload.MapSteps},
			{"meta", metaPayloads, rewriteMeta},
		}, more...)
	}
	id := []string{"id"}
	return []place{ // in the order in which jobs usually move
		{"jobs", id, job()},
		{"results", []string{"parent_id", "child_id"}, []column{single("value", payload.Result)}},
		{"dead_jobs", id, job()},
		{"dismissed_jobs", id, job()},
		{"dismissed_results", []string{"parent_id", "child_id"}, []column{single("value", payload.Result)}},
		{"history", id, job(single("result", payload.Result))},
		{"failures", []string{"root_id"}, []column{single("args", payload.Args)}},
		{"job_logs", []string{"job_id", "claim_seq"}, []column{single("log", joblog.Field)}},
	}
}

// keysSQL selects the key of each payload of row r, which is empty for plaintext.
func (p place) keysSQL() string {
	parts := make([]string, len(p.columns))
	for i, c := range p.columns {
		parts[i] = `SELECT coalesce(` + jobsql.KeyOf("v.value") + `, '') AS key FROM ` + c.values + ` WHERE v.value IS NOT NULL`
	}
	return strings.Join(parts, " UNION ALL ")
}
