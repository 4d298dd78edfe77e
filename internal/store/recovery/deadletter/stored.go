package deadletter

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/where"
)

// guardedFilter is how an unfinished bulk operation stores a filter that release 0.1.0 cannot apply. That release
// ignores unknown fields, and would delete or restore more than was selected. It fails to decode Guard as a time, and
// then leaves the operation unchanged.
type guardedFilter struct {
	filterState

	Guard  string          `json:"failed_after"`
	Queue  string          `json:"queue,omitempty"` // statements copy it to the audit
	Filter json.RawMessage `json:"guarded"`
}

// filterState is what an operation has looked up for its filter at the start.
type filterState struct {
	Causes   *resolvedCauses `json:"resolved_causes,omitempty"`
	Excluded *resolvedCauses `json:"excluded_causes,omitempty"`
	Pinned   *pinnedWhere    `json:"pinned_where,omitempty"`
}

// NamesVariants reports whether a filter selects or excludes a variant of a cause.
func NamesVariants(f *DeadFilter) bool { return hasVariants(f.Causes) || hasVariants(f.ExcludeCauses) }

// UnguardedFilter is the filter column without its guard. An operation stores it when it ends, so that release 0.1.0
// can list operations again.
const UnguardedFilter = `coalesce(filter -> 'guarded', filter)`

// EncodeFilter returns a checked filter as plain JSON, and as it is stored in bulks.filter. With Where it has no guard, which would
// keep releases 0.2.0 and 0.3.0 from listing operations; package bulk keeps all older releases from running it.
func EncodeFilter(conn *pgx.Conn, f DeadFilter) (plain, stored []byte, err error) {
	// Outside UTF-8, release 0.1.0 matches single bytes of a character.
	misread := !pgdb.IsASCII(f.Text) && (pgdb.ClientEncoding(conn) != "UTF8" || conn.PgConn().ParameterStatus("server_encoding") != "UTF8")
	if plain, err = json.Marshal(f); err != nil || !f.hasNewFields() && !misread {
		return plain, plain, err
	}
	state := filterState{Causes: f.causes, Excluded: f.excludedCauses, Pinned: f.pinned}
	if len(f.Where) > 0 {
		stored, err = json.Marshal(struct {
			DeadFilter
			filterState
		}{f, state})
		return plain, stored, err
	}
	stored, err = json.Marshal(guardedFilter{filterState: state, Guard: "this filter needs a Coppice newer than 0.1.0", Queue: f.Queue, Filter: plain})
	return plain, stored, err
}

// DecodeFilter reads bulks.filter; NULL gives nil.
func DecodeFilter(stored []byte) (f *DeadFilter, err error) {
	if len(stored) == 0 {
		return nil, nil
	}
	var guarded guardedFilter
	if err := json.Unmarshal(stored, &guarded); err != nil {
		return nil, err
	}
	f = &DeadFilter{causes: guarded.Causes, excludedCauses: guarded.Excluded, pinned: guarded.Pinned}
	if guarded.Filter == nil {
		err = json.Unmarshal(stored, &f)
		if f != nil {
			f.Where = where.FromStored(f.Where)
		}
		return f, err
	}
	return f, decodeGuarded(guarded.Filter, &struct {
		*DeadFilter
		Variants bool `json:"variants"` // written before schema 47
	}{DeadFilter: f}, "filter needs")
}

// hasNewFields reports whether the filter uses a field that release 0.1.0 does not know.
func (f *DeadFilter) hasNewFields() bool {
	return len(f.groupLists("")) > 0 || f.RootIDs != nil || f.ParentIDs != nil || len(f.AllTexts) > 0 || len(f.AllArgs) > 0 ||
		f.Orphans || len(f.ExcludeCauses) > 0 || f.Subjects != nil || f.Origins != nil || f.Impacts != nil || len(f.Where) > 0
}

// guardedOptions is how an unfinished bulk operation stores options that release 0.1.0 would ignore. Like
// guardedFilter, that release fails to decode it, and leaves the operation unchanged.
type guardedOptions struct {
	Guard   string          `json:"only"`
	Options json.RawMessage `json:"guarded"`
}

// UnguardedOptions is the options column without its guard. See UnguardedFilter. What a part of an operation knows of its
// cluster is stored beside the guard, and is kept.
const UnguardedOptions = `coalesce(jsonb_set((options -> 'guarded')::jsonb, '{cluster}', (options -> 'cluster')::jsonb)::json,
	options -> 'guarded', options)`

// EncodeOptions returns options as they are stored in bulks.options. With AllowUndone, Strict or SupersededBy they have no guard, which
// release 0.2.0 would fail to decode; package bulk keeps older releases from running such an operation.
func EncodeOptions(o RestoreOptions) ([]byte, error) {
	plain, err := json.Marshal(o)
	needsGuard := o.SkipSuperseded || o.Release
	isReserved := o.AllowUndone || o.Strict || o.SupersededBy != ""
	if err != nil || !needsGuard || isReserved {
		return plain, err
	}
	return json.Marshal(guardedOptions{Guard: "these options need a Coppice newer than 0.1.0", Options: plain})
}

// DecodeOptions reads bulks.options.
func DecodeOptions(stored []byte, o *RestoreOptions) error {
	var guarded struct {
		Options json.RawMessage `json:"guarded"`
	}
	if err := json.Unmarshal(stored, &guarded); err != nil || guarded.Options == nil {
		return json.Unmarshal(stored, o)
	}
	return decodeGuarded(guarded.Options, &struct {
		*RestoreOptions
		SkipsRejections bool `json:"skips_rejections"` // written before schema 47
	}{RestoreOptions: o}, "options need")
}

// decodeGuarded rejects unknown fields, because ignoring one could widen the operation.
func decodeGuarded(text []byte, into any, needs string) error {
	strict := json.NewDecoder(bytes.NewReader(text))
	strict.DisallowUnknownFields()
	if err := strict.Decode(into); err != nil {
		return fmt.Errorf("its %s a newer version of Coppice: %w", needs, err)
	}
	return nil
}
