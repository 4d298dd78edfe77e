package deadletter

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	sq "github.com/Masterminds/squirrel"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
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
		return fmt.Errorf("%w: %s has %d values; the limit is %d", jobsql.ErrBadFilter, name, len(*list), MaxFilterIDs)
	case slices.Contains(*list, zero):
		return fmt.Errorf("%w: %s has an empty value", jobsql.ErrBadFilter, name)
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
	}{{"queue", f.Queues}, {"kind", f.Kinds}, {"reason", pgdb.Strings(f.Reasons)}, {"fingerprint", f.Fingerprints}} {
		if list.values != nil {
			all = append(all, sq.Expr(prefix+list.column+" = ANY (?::text[])", list.values))
		}
	}
	return all
}

// listedTrees returns RootIDs and the trees that were detached from them.
func (f *DeadFilter) listedTrees() []int64 { return append(pgdb.Bigints(f.RootIDs), f.apart...) }

// texts returns every text that the error must contain.
func (f *DeadFilter) texts() []string { return append(pgdb.SliceOf(f.Text), f.AllTexts...) }

// args returns every JSON value that the args must contain.
func (f *DeadFilter) args() []json.RawMessage {
	if f.Args == nil {
		return f.AllArgs
	}
	return append([]json.RawMessage{f.Args}, f.AllArgs...)
}
