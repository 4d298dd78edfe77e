package scheduletype

import (
	"encoding/json"
	"time"

	"github.com/coppicehq/coppice/tree"
)

// Definition says what a schedule inserts, and when. Name, Cron, and either Job or Document are required.
//
// With RunOnStart, a scheduler triggers the schedule once, when it first runs. The run has schedule.CauseTrigger and follows Overlap. There
// is none if the schedule is paused or outside Start and End, or if another run is queued or began during the startup. After a
// rollback, the run waits until the process's own definition applies.
//
// A job is encoded once, when the schedule is defined. It may have up to 25,000 nodes and 32 MiB of JSON, and no fixed
// due time (tree.At). If the client has a codec, its args are stored encrypted, and Document returns them as stored.
type Definition struct {
	Name           string          // unique in the schema; up to 128 letters, digits and "._:@-", beginning with a letter or digit
	Cron           string          // such as "30 2 * * *", "@daily", "@every 90s" or Manual
	Zone           string          // such as "Europe/Berlin"; "": UTC
	Job            *tree.Node      // the job or tree; nil in a definition that was read
	Document       json.RawMessage // the same as a tree document (docs/reference/documents.md); ignored if Job is set
	Jitter         time.Duration   // delays each tick by up to this long, but not past the next tick
	Start, End     time.Time       // there are no ticks before Start or after End; zero: no bound
	Missed         MissedPolicy    // "": MissedLatest, or MissedAll with OverlapWait
	Window         time.Duration   // older missed ticks never run; 0: a day for MissedAll without OverlapWait, otherwise no limit
	Pace           float64         // missed ticks started per second under MissedAll, 0.001 to 1,000; 0: 10
	Overlap        OverlapPolicy   // "": OverlapSkip
	PauseOnFailure bool            // pause when a run's root dies or its tree stalls
	Paused         bool            // create the schedule paused; ignored if it exists, and false when read

	Params            []Param // resolved once for each run, and added to the args of its root
	ContinueOnFailure bool    // a stalled run that has nothing left to do holds up no other run
	RunOnStart        bool    // also run when a process that has it in Config.Schedules starts; false when read

	Description      string            // plain text of up to 16 KiB, never encrypted or redacted; lists show its first line
	StepDescriptions map[string]string // likewise for the root's children, by key or else kind, and for "on_failure"; nil in a list
}

// Param declares a text value that each run gets as a field of its root's args. A schedule has at most 64.
//
// A param with no Default, Date or Time is required, which only a schedule.Manual schedule allows.
type Param struct {
	Name    string  `json:"name"`              // up to 64 letters, digits and underscores, not beginning with a digit or COPPICE_
	Default *string `json:"default,omitempty"` // up to 4,096 bytes; encrypted and redacted like args, and read as it is stored
	// Date makes the value a date, written as 2006-01-02. It is the offset of the default from the day of the run: a whole number of
	// days, weeks or months, as in "0d", "-1d", "+2w" and "-1mo".
	Date string `json:"date,omitempty"`
	// Time makes the value a time, in RFC 3339 with the offset of the run's zone. It is the offset of the default from the time of the
	// run, as in "0h", "-1h" and "-15m". Every value is cut to that unit.
	Time string `json:"time,omitempty"`
	// Description is shown to whoever gives the value. It is plain text of up to 16 KiB.
	Description string `json:"description,omitempty"`
}

// Required reports whether every run must be given a value.
func (p Param) Required() bool { return p.Default == nil && !p.FromClock() }

// FromClock reports whether the param is a date or a time, whose default depends on when the run is due.
func (p Param) FromClock() bool { return p.Date != "" || p.Time != "" }

// MissedPolicy decides what happens to missed ticks. A tick is missed if no scheduler handles it within a minute, or
// before the next tick is due.
type MissedPolicy string

// OverlapPolicy decides what happens to a tick while an earlier run is in progress, which it is as long as any job of its
// tree is live. A stalled tree is in progress, but with ContinueOnFailure only while it has work left. A dead root is
// not, unless it is retried.
type OverlapPolicy string
