package deadletter

import (
	"bytes"
	"encoding/json"
	"fmt"
)

// guardedOptions is how an unfinished bulk operation stores options that release 0.1.0 would ignore. Like
// guardedFilter, that release fails to decode it, and leaves the operation unchanged.
type guardedOptions struct {
	Guard   string          `json:"only"`
	Options json.RawMessage `json:"guarded"`
}

// unguardedOptions is the options column without its guard. See unguardedFilter.
const unguardedOptions = `coalesce(options -> 'guarded', options)`

// encodeBulkOptions returns options as they are stored in bulks.options.
func encodeBulkOptions(o RestoreOptions) ([]byte, error) {
	plain, err := json.Marshal(o)
	if err != nil || !o.SkipSuperseded && !o.Release {
		return plain, err
	}
	return json.Marshal(guardedOptions{Guard: "these options need a Coppice newer than 0.1.0", Options: plain})
}

// decodeBulkOptions reads bulks.options. An unknown field in guarded options is an error.
func decodeBulkOptions(stored []byte, o *RestoreOptions) error {
	var guarded struct {
		Options json.RawMessage `json:"guarded"`
	}
	if err := decodeJSON(stored, &guarded); err != nil || guarded.Options == nil {
		return decodeJSON(stored, o)
	}
	strict := json.NewDecoder(bytes.NewReader(guarded.Options))
	strict.DisallowUnknownFields()
	if err := strict.Decode(o); err != nil {
		return fmt.Errorf("its options need a newer version of Coppice: %w", err)
	}
	return nil
}
