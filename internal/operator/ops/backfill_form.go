package ops

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/cron"
)

// BackfillForm holds the options of a backfill as they were typed. An error about one of them is a [*input.FieldError].
type BackfillForm struct {
	From, To, Pace string
	Periods, Skip  []string
	Repeat         []string
	Missing, Rerun bool
}

// Parse returns the options. Times without an offset are in the schedule's zone, and both dates are included. A range ends now at
// the latest, so that a count of its ticks stays true.
func (f BackfillForm) Parse(def scheduletype.Definition, now time.Time) (schedule.BackfillOptions, error) {
	options := schedule.BackfillOptions{Missing: f.Missing, Rerun: f.Rerun}
	expr, err := cron.Parse(def.Cron, def.Zone)
	if err != nil {
		return options, err
	}
	bound := func(endOfDay bool) func(string) (time.Time, error) {
		return func(text string) (time.Time, error) { return input.TimeIn(text, expr.Location(), now, endOfDay) }
	}
	err = cmp.Or(
		parseInto(&options.From, "from", f.From, bound(false)),
		parseInto(&options.To, "to", f.To, bound(true)),
		parseInto(&options.Pace, "pace", f.Pace, parsePace),
		JoinList(&options.Periods, "periods", f.Periods),
		JoinList(&options.Skip, "skip", f.Skip),
		JoinList(&options.Repeat, "repeat", f.Repeat),
	)
	if (f.To == "" && f.From != "") || options.To.After(now) {
		options.To = now
	}
	switch {
	case err != nil:
	case f.From == "" && !f.Missing && options.Periods == "":
		err = &input.FieldError{Field: "from", Err: errors.New("it is required, unless periods or missing is given")}
	case options.From.After(now):
		err = &input.FieldError{Field: "from", Err: errors.New("it is in the future; a backfill runs past ticks")}
	}
	return options, err
}

// JoinList makes a list of periods or steps. It refuses an empty item, which would otherwise pass for no list at all.
func JoinList(list *string, field string, items []string) error {
	if slices.Contains(items, "") {
		return &input.FieldError{Field: field, Err: errors.New("an item is empty")}
	}
	*list = strings.Join(items, ",")
	return nil
}
