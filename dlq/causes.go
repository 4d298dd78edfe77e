package dlq

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/twin"
	"github.com/coppicehq/coppice/tree"
)

// MaxCauses is how many causes [Letters.Causes] returns at most: 1,000.
const MaxCauses = deadletter.MaxDeadCauses

// Cause summarizes the dead letters whose errors have the same cause, in any queue and of any kind.
type Cause struct {
	// ID selects them in a [Filter]'s Causes. It is derived from the words of the error, so it stays valid while jobs die and are retried.
	// Unlike a fingerprint, it may change between releases.
	ID                string
	Template          string        // the error, with # for the parts that vary
	Status            string        // the HTTP or SMTP status or the SQLSTATE that they share, if any
	Count             int64         // the number of dead letters
	Estimated         bool          // whether Count was extrapolated from a sample. [Letters.Count] gives the exact number.
	Trees             int64         // the number of trees that they are in. A job without parent and children counts as one.
	MoreTrees         bool          // whether only some of them were examined, so that Trees and Kept are lower bounds
	Queues, Kinds     []string      // those that occur, most frequent first
	Reasons           []tree.Reason // likewise
	First, Last       time.Time     // when the first and the last died. With Estimated, they refer to the sample.
	FirstAge, LastAge time.Duration // the time since First and Last, by the database clock
	Sample            tree.ID       // a recent one of them
	Error             string        // the error of Sample, if any, in at most [tree.MaxErrorBytes]
	// Headline is the part of Error that says what went wrong, on one line of at most 500 bytes: the exception, message and root cause of
	// a Python, Node.js, Java or Go trace, the code and message of a JSON, XML or cloud SDK error, or the title of an HTML page. Other text
	// is only shortened. It is for people, and may change between releases.
	Headline string
	Common   string // Headline, with an ellipsis in place of the words that differ among a few of the errors
	Kept     int64  // how many of them are exempt from retention
}

// Causes is the result of [Letters.Causes].
type Causes struct {
	Causes []Cause // largest first
	Total  int64   // the exact number of dead letters that match the filter
	Other  int64   // how many of them are in none of the listed causes
	More   bool    // whether causes were left out because of the limit
}

// Causes counts the dead letters that match f by the cause of their error, from one snapshot. It returns at most limit
// causes; zero or less means [MaxCauses]. Adding a cause's ID to f selects the dead letters that were counted for it.
//
// Errors have the same cause if they differ only in parts that vary, such as ids, addresses, paths and names, but not
// in a status code. All jobs that died with [tree.ReasonFailFast] form one cause. In a hidden queue, each kind and reason is
// a cause of its own.
//
// Counts are exact for up to 25,000 matches, if the dead-letter queue has at most 4,000 groups ([dlqtype.Group]). Beyond
// that, see each cause's Estimated. A filter costs the same as in [Letters.Groups].
//
// Errors: [ErrBadFilter].
func (l *Letters) Causes(ctx context.Context, f Filter, limit int) (*Causes, error) {
	return twin.Result[*Causes](deadletter.DeadCauses(ctx, l.db, f.internal(), limit))
}
