package deadletter

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/pgdb"
)

// guardedFilter is how an unfinished bulk operation stores a filter that release 0.1.0 cannot apply. That release
// ignores unknown fields, and would delete or restore more than was selected. It fails to decode Guard as a time, and
// then leaves the operation unchanged.
type guardedFilter struct {
	Guard  string          `json:"failed_after"`
	Queue  string          `json:"queue,omitempty"` // statements copy it to the audit
	Filter json.RawMessage `json:"guarded"`
}

// unguardedFilter is the filter column without its guard. An operation stores it when it ends, so that release 0.1.0 can
// list operations again.
const unguardedFilter = `coalesce(filter -> 'guarded', filter)`

// encodeBulkFilter returns a checked filter as plain JSON, and as it is stored in bulks.filter.
func encodeBulkFilter(conn *pgx.Conn, f DeadFilter) (plain, stored []byte, err error) {
	// Outside UTF-8, release 0.1.0 matches single bytes of a character.
	misread := !pgdb.IsASCII(f.Text) && (pgdb.ClientEncoding(conn) != "UTF8" || conn.PgConn().ParameterStatus("server_encoding") != "UTF8")
	if plain, err = json.Marshal(f); err != nil || !f.hasLists() && !misread {
		return plain, plain, err
	}
	stored, err = json.Marshal(guardedFilter{Guard: "this filter needs a Coppice newer than 0.1.0", Queue: f.Queue, Filter: plain})
	return plain, stored, err
}

// decodeBulkFilter reads bulks.filter; NULL gives nil. An unknown field in a guarded filter is an error, because
// ignoring it would widen the selection.
func decodeBulkFilter(stored []byte) (f *DeadFilter, err error) {
	if len(stored) == 0 {
		return nil, nil
	}
	var guarded guardedFilter
	if err := json.Unmarshal(stored, &guarded); err != nil {
		return nil, err
	}
	if guarded.Filter == nil {
		err = json.Unmarshal(stored, &f)
		return f, err
	}
	strict := json.NewDecoder(bytes.NewReader(guarded.Filter))
	strict.DisallowUnknownFields()
	if err := strict.Decode(&f); err != nil {
		return nil, fmt.Errorf("its filter needs a newer version of Coppice: %w", err)
	}
	return f, nil
}
