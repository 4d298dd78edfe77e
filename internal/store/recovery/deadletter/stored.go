package deadletter

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/where"
)

// storedFilter is the column bulks.filter: a filter, and what the operation has looked up for it at the start.
type storedFilter struct {
	DeadFilter

	Resolved *resolvedCauses `json:"resolved_causes,omitempty"`
	Excluded *resolvedCauses `json:"excluded_causes,omitempty"`
	Pinned   *pinnedWhere    `json:"pinned_where,omitempty"`
}

// EndedFilter is the filter column of an operation that has ended. It lacks the rules of the causes, which may be large, and quote
// the errors of dead letters that are gone.
const EndedFilter = `CASE WHEN filter -> 'resolved_causes' IS NULL AND filter -> 'excluded_causes' IS NULL THEN filter
	ELSE (SELECT json_object_agg(key, value) FROM json_each(filter) WHERE key NOT IN ('resolved_causes', 'excluded_causes')) END`

// EncodeFilter returns a checked filter as plain JSON, and as it is stored in bulks.filter.
func EncodeFilter(f DeadFilter) (plain, stored []byte, err error) {
	if plain, err = json.Marshal(f); err != nil {
		return nil, nil, err
	}
	stored, err = json.Marshal(storedFilter{DeadFilter: f, Resolved: f.causes, Excluded: f.excludedCauses, Pinned: f.pinned})
	return plain, stored, err
}

// DecodeFilter reads bulks.filter; NULL gives nil.
func DecodeFilter(text []byte) (*DeadFilter, error) {
	var stored *storedFilter
	if err := DecodeStored(text, &stored); err != nil || stored == nil {
		return nil, err
	}
	f := &stored.DeadFilter
	f.causes, f.excludedCauses, f.pinned = stored.Resolved, stored.Excluded, stored.Pinned
	f.Where = where.FromStored(f.Where)
	return f, nil
}

// DecodeStored reads the filter or the options of a bulk operation, unless the column is NULL. It rejects unknown fields, because
// ignoring one could widen the operation.
func DecodeStored(text []byte, into any) error {
	if len(text) == 0 {
		return nil
	}
	strict := json.NewDecoder(bytes.NewReader(text))
	strict.DisallowUnknownFields()
	if err := strict.Decode(into); err != nil {
		return fmt.Errorf("it needs a newer version of Coppice: %w", err)
	}
	return nil
}
