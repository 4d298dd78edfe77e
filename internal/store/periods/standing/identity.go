package standing

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
)

// Identity names the work of a run, so that a step which must happen once can be remembered after its tree is gone.
//
// Monday's tick, its backfill and their reruns have one identity. A trigger for Monday with mode=full has another, which it shares
// with every run that has exactly those params. So does a trigger that came before Monday was over. Those only may be Monday's work.
type Identity struct {
	Schedule string
	Period   string // the value of its date or time param, or else its tick
	Run      string // tells apart the runs with that value
}

// MayBe reports whether two different identities may still stand for the same work. So do two ticks that share a date.
func (a Identity) MayBe(b Identity) bool { return a.Schedule == b.Schedule && a.Period == b.Period }

// LocalRun begins the Run of an identity from "coppice run", whose periods have no records.
const LocalRun = "local "

// Identify returns the identity of a run whose root has some args, of which required is the part from [Schedule.RequiredArgs]. They matter
// only if [Schedule.UsesArgs]. Its tick is when it was asked for.
//
// With a required param such as invoice=7, each caller names its own work. The other params do not: if the file gains verbose=no, invoice 7
// must not become new work.
func (s Schedule) Identify(r period.Run, args, required Args) Identity {
	id := Identity{Schedule: r.Schedule, Period: r.Value, Run: fmt.Sprint("tick ", r.Position)}
	switch {
	case s.UsesArgs(r) && slices.ContainsFunc(s.Params, scheduletype.Param.Required):
		id.Period += " " + required.Hash()
		id.Run = "params " + args.Hash()
	case s.UsesArgs(r):
		id.Run = "params " + args.Hash()
	case s.cameEarly(r):
		id.Run = "early"
	}
	return id
}

// RequiredArgs identifies the values of the required params among the stored args of a root.
func (s Schedule) RequiredArgs(cipher payload.Cipher, kind string, stored []byte) Args {
	return argsWithout(cipher, kind, stored, func(name string) bool {
		return !slices.ContainsFunc(s.Params, func(p scheduletype.Param) bool { return p.Name == name && p.Required() })
	})
}

// UsesArgs reports whether a run has a date or time, and other params than a tick with that value.
func (s Schedule) UsesArgs(r period.Run) bool { return r.Kind == "" && s.Cron != nil }

// cameEarly reports whether a trigger or an insert named a period that was not over yet.
func (s Schedule) cameEarly(r period.Run) bool {
	isRequested := r.Cause == Triggered || r.Cause == Inserted
	if !isRequested || s.Cron == nil {
		return false
	}
	return hasDate(r) && period.NewCalendar(s.Cron, s.Params).At(r.Tick).Start.Before(r.Start)
}

// Hash returns a short text that is equal for equal args.
func (a Args) Hash() string { return hex.EncodeToString(a.digest[:16]) }

// ReadSchedule returns what [Schedule.Identify] needs of a schedule. Without a date or time param that is nothing, because each of
// its runs has a period of its own. It uses schedules_pkey, without locks.
func ReadSchedule(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, name string) (Schedule, error) {
	found, err := readSchedules(ctx, db, tx, `name = $1::text`, name)
	if err != nil || len(found) == 0 {
		return Schedule{Name: name}, err
	}
	return found[0], nil
}
