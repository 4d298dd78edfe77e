package settle

import (
	"time"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Kind is how an attempt ended.
type Kind uint8

// The ways an attempt can end.
const (
	Completed Kind = iota // to the history, with Result; if Error is set, the job was skipped for that reason
	Cancelled             // to the history, with Error as the reason
	Retry                 // due again after Delay; the attempt failed with Outcome and Error
	Snoozed               // due again after Delay, without consuming an attempt
	Released              // ready again at its previous position, without consuming an attempt
	Dead                  // to the dead-letter queue, for Reason, with Outcome and Error
	Stopped               // asked to stop, and ends as jobs.closing specifies; Outcome is set if it also failed
)

// Outcome is the outcome of one attempt. Its texts must have been cleaned with [tree.CleanText].
type Outcome struct {
	jobsql.Fence
	Location jobsql.Location // from the claim; it only makes large batches faster
	ParentID tree.ID         // 0: a root
	Round    int             // the job's own round
	Queue    string          // used only if Keys are set; otherwise for the caller's use
	Keys     jobsql.Keys     // the job's group and limit
	End      Kind            // how the attempt ended
	Result   []byte          // JSON; nil: none
	Keep     bool            // write history
	Delay    time.Duration   // Retry, Snoozed, Released (where 0 keeps the job's position)
	Reason   tree.Reason     // Dead
	Outcome  tree.Outcome    // Retry, Dead, Stopped: how the attempt failed
	Circuit  string          // Snoozed: the open circuit that postponed the job; "": the handler snoozed
	Error    string
	Stack    string // "": none

	attached  any
	logged    bool
	makesOnce bool // see MakeOnce
	newKeys   *jobsql.Keys
}

// SetLogged records that the attempt has written a log. The log is saved apart from the outcome, and may never arrive.
func SetLogged(o *Outcome, logged bool) { o.logged = logged }

// Attach has an outcome carry a value of the caller's, which is not written. It is not a field or method, because package
// store exports the type.
func Attach(o *Outcome, value any) { o.attached = value }

// Attached returns the value that was given to [Attach], or nil.
func Attached(o *Outcome) any { return o.attached }

// ASCII returns o with its texts escaped to ASCII, which every database encoding accepts, and reports whether anything
// changed. Result remains equivalent JSON.
func (o Outcome) ASCII() (plain Outcome, changed bool) {
	plain = o
	if o.Result != nil {
		plain.Result = []byte(pgdb.EscapeNonASCII(string(o.Result)))
	}
	plain.Error, plain.Stack, plain.Circuit = pgdb.EscapeNonASCII(o.Error), pgdb.EscapeNonASCII(o.Stack), pgdb.EscapeNonASCII(o.Circuit)
	return plain, len(plain.Result) != len(o.Result) || plain.Error != o.Error || plain.Stack != o.Stack || plain.Circuit != o.Circuit
}

func (o *Outcome) inTree() bool { return o.ParentID != 0 || o.Round > 0 }

// reschedules reports whether the job stays live, which leaves its parent unchanged.
func (o *Outcome) reschedules() bool { return o.End == Retry || o.End == Snoozed || o.End == Released }
