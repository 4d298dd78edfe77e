package schedule

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/util/human"
)

// If the param changes between days and another unit, the new definition cannot run the periods that were missing. They stay
// missing, because only an operator knows which of the new periods cover the same data.

func (s *locked) missingInOtherUnit(ctx context.Context) ([]period.Record, error) {
	missing, err := period.List(ctx, s.db, s.tx, period.Query{Schedule: s.Name, Missing: true})
	return slices.DeleteFunc(missing, func(r period.Record) bool { return s.calendar().CanName(r.Period) }), err
}

// warnOfOtherUnit describes such periods, if a backfill selects the missing ones.
func (s *Selection) warnOfOtherUnit(ctx context.Context) ([]string, error) {
	if !s.state.Missing {
		return nil, nil
	}
	left, err := s.missingInOtherUnit(ctx)
	s.otherUnit = left
	if err != nil || len(left) == 0 {
		return nil, err
	}
	return []string{fmt.Sprintf("the param's unit has changed, so this leaves out %s, from %s to %s; "+
		"backfill that time in the new unit, and then give up all that are still missing",
		human.Plural(len(left), "missing period"), left[0].Value, left[len(left)-1].Value)}, nil
}

// readMissing returns the missing periods of a list, or all if it is empty. A period in the other unit is named by its exact value.
func (s *locked) readMissing(ctx context.Context, text string) ([]period.Record, error) {
	others, err := s.missingInOtherUnit(ctx)
	if err != nil {
		return nil, err
	}
	items := SplitList(text)
	isNamed := pgdb.SetOf(items)
	others = slices.DeleteFunc(others, func(r period.Record) bool { return !isNamed[r.Value] })
	if len(others) > 0 {
		isOther := pgdb.SetOf(pgdb.Column(others, func(r period.Record) string { return r.Value }))
		text = strings.Join(slices.DeleteFunc(items, func(item string) bool { return isOther[item] }), ",")
		if text == "" {
			return others, nil
		}
	}
	list, err := s.timeline().parseList(text)
	if err != nil {
		return nil, err
	}
	missing, err := s.readRecords(ctx, period.Query{Missing: true}, list)
	return append(others, missing...), err
}
