package store

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	sq "github.com/Masterminds/squirrel"

	"github.com/coppicehq/coppice/tree"
)

// checkLists validates the filter's lists, and moves the only value of a list to the field for a single value. That
// field has the faster plans, and release 0.1.0 can continue a bulk operation that uses it.
func (f *DeadFilter) checkLists() error {
	if len(f.AllArgs) == 1 && f.AllArgs[0] != nil && f.Args == nil {
		f.Args, f.AllArgs = f.AllArgs[0], nil
	}
	return errors.Join(
		checkList("Queues", &f.Queues, &f.Queue), checkList("Kinds", &f.Kinds, &f.Kind), checkList("Reasons", &f.Reasons, &f.Reason),
		checkList("Fingerprints", &f.Fingerprints, &f.Fingerprint), checkList("RootIDs", &f.RootIDs, &f.RootID),
		checkList("ParentIDs", &f.ParentIDs, &f.ParentID), checkList("AllTexts", &f.AllTexts, &f.Text))
}

func checkList[T comparable](name string, list *[]T, single *T) error {
	var zero T
	switch {
	case len(*list) > MaxFilterIDs:
		return fmt.Errorf("%w: %s has %d values; the limit is %d", ErrBadFilter, name, len(*list), MaxFilterIDs)
	case slices.Contains(*list, zero):
		return fmt.Errorf("%w: %s has an empty value", ErrBadFilter, name)
	case len(*list) == 1 && *single == zero:
		*single, *list = (*list)[0], nil
	}
	return nil
}

// hasLists reports whether the filter uses a list that release 0.1.0 does not know.
func (f *DeadFilter) hasLists() bool {
	return len(f.groupLists("")) > 0 || f.RootIDs != nil || f.ParentIDs != nil || len(f.AllTexts) > 0 || len(f.AllArgs) > 0
}

// groupLists returns the conditions of the lists that select whole groups. prefix qualifies the columns.
func (f *DeadFilter) groupLists(prefix string) (all sq.And) {
	for _, list := range []struct {
		column string
		values []string
	}{{"queue", f.Queues}, {"kind", f.Kinds}, {"reason", plainStrings(f.Reasons)}, {"fingerprint", f.Fingerprints}} {
		if list.values != nil {
			all = append(all, sq.Expr(prefix+list.column+" = ANY (?::text[])", list.values))
		}
	}
	return all
}

// listedTrees returns RootIDs and the trees that were detached from them.
func (f *DeadFilter) listedTrees() []int64 { return append(bigints(f.RootIDs), f.apart...) }

// texts returns every text that the error must contain.
func (f *DeadFilter) texts() []string { return append(listOf(f.Text), f.AllTexts...) }

// args returns every JSON value that the args must contain.
func (f *DeadFilter) args() []json.RawMessage {
	if f.Args == nil {
		return f.AllArgs
	}
	return append([]json.RawMessage{f.Args}, f.AllArgs...)
}

// listOf returns a list of v, or nil if v is zero.
func listOf[T comparable](v T) []T {
	var zero T
	if v == zero {
		return nil
	}
	return []T{v}
}

// bigints returns ids in a type that works in every query mode. Without prepared statements, pgx relies on the Go type
// alone.
func bigints(ids []tree.ID) []int64 {
	out := make([]int64, len(ids))
	for i, id := range ids {
		out[i] = int64(id)
	}
	return out
}

// plainStrings is bigints for names. Nil stays nil.
func plainStrings[S ~string](names []S) []string {
	if names == nil {
		return nil
	}
	out := make([]string, len(names))
	for i, name := range names {
		out[i] = string(name)
	}
	return out
}
