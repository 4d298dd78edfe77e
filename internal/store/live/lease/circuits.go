package lease

import (
	"context"
	"encoding/json"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
)

// CircuitReport is what a worker reports about one of its circuits that is not closed.
type CircuitReport struct {
	Name   string // the kind, and the key if there is one
	State  storetype.CircuitState
	For    time.Duration // CircuitOpen: time until a probe may run
	Queues []string      // the affected queues
	Error  string        // of the newest failure

	CannotStart string // the kind whose programs the worker fails to start; "": it is the circuit of a handler
}

// circuitJSON is a circuit in workers.circuits.
type circuitJSON struct {
	Name   string                 `json:"name"`
	State  storetype.CircuitState `json:"state"`
	ForMS  int64                  `json:"for_ms"` // since beat_at
	Queues []string               `json:"queues"`
	Error  string                 `json:"error"`

	CannotStart string `json:"cannot_start,omitempty"`
}

// encodeCircuits returns the value of workers.circuits.
func encodeCircuits(all []CircuitReport) *string {
	if len(all) == 0 {
		return nil
	}
	out := make([]circuitJSON, len(all))
	for i, c := range all {
		out[i] = circuitJSON{c.Name, c.State, pgdb.Millis(c.For), c.Queues, c.Error, c.CannotStart}
	}
	raw, err := json.Marshal(out)
	if err != nil {
		return nil // these fields always encode
	}
	return pgdb.OrNull(string(raw))
}

// CircuitsSQL reads live workers' open and half-open circuits, one row per queue and name. It scans workers, which has
// one row per process. The error may come from a job in any of the circuit's queues.
var CircuitsSQL = `
	SELECT u.queue, c.name, CASE WHEN bool_or(c.state = 'open') THEN 'open' ELSE 'half_open' END AS state,
		coalesce(min(greatest((c.for_ms * 1000000 - extract(epoch FROM now() - w.beat_at) * 1000000000)::bigint, 0))
			FILTER (WHERE c.state = 'open'), 0) AS in_ns,
		count(*) AS workers, max(CASE WHEN {redact} AND EXISTS (SELECT FROM {s}.queues h WHERE h.hidden AND h.name = ANY (c.queues))
			THEN '` + jobsql.Hidden + `' ELSE c.error END) AS error, max(c.cannot_start) AS cannot_start
	FROM {s}.workers w
	CROSS JOIN LATERAL json_to_recordset(w.circuits) AS c(name text, state text, for_ms bigint, queues text[], error text, cannot_start text)
	CROSS JOIN LATERAL unnest(c.queues) AS u(queue)
	WHERE w.expires_at > now()
	GROUP BY u.queue, c.name`

// OpenCircuits reads the open and half-open circuits of every queue. It is a separate query because, in a larger one,
// the planner overestimates the rows in the JSON and spends seconds compiling.
func OpenCircuits(ctx context.Context, db *pgdb.DB) (map[string][]storetype.CircuitRow, error) {
	out := map[string][]storetype.CircuitRow{}
	err := db.Batch(ctx, pgdb.AdHoc(), pgdb.Step{SQL: db.SQL(CircuitsSQL + ` ORDER BY 1, 2`), Rows: func(rows pgx.Rows) error {
		var queue string
		var c storetype.CircuitRow
		return pgdb.ScanEach([]any{&queue, &c.Name, &c.State, &c.In, &c.Workers, &c.Error, nil}, func() {
			out[queue] = append(out[queue], c)
		})(rows)
	}})
	return out, err
}

// asciiCircuits returns the reports with their names and errors escaped to ASCII. Escaping the encoded JSON instead
// would make later reads fail.
func asciiCircuits(all []CircuitReport) []CircuitReport {
	plain := make([]CircuitReport, len(all))
	for i, c := range all {
		c.Name, c.Error = pgdb.EscapeNonASCII(c.Name), pgdb.EscapeNonASCII(c.Error)
		plain[i] = c
	}
	return plain
}
