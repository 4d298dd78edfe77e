package param

import (
	"strconv"

	"github.com/danielgtaylor/huma/v2"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/tree"
)

// Retention is how long something is kept, as the text that the flag of the same name takes. It is empty if it was not given.
type Retention string

// UnmarshalJSON reads a number as seconds, which is how responses have it, unless it could as well be a number of days. Such a
// number stays without a unit, like a string of digits, and [input.Retention] asks for one.
func (r *Retention) UnmarshalJSON(data []byte) error {
	var text Quantity
	err := text.UnmarshalJSON(data)
	*r = Retention(text)
	if n, notNumber := strconv.ParseFloat(string(data), 64); notNumber == nil && n > tree.MaxDuration.Hours()/24 {
		if d, invalid := input.DurationOrSeconds(string(data)); invalid == nil {
			*r = Retention(d.String())
		}
	}
	return err
}

// Schema implements [huma.SchemaProvider].
func (Retention) Schema(r huma.Registry) *huma.Schema { return Quantity("").Schema(r) }

// Purge is embedded in the body of a change that may let reapers delete data.
type Purge struct {
	Confirm bool `json:"confirm,omitempty" doc:"Make the change although it deletes data. Otherwise the response is 409, with the counts."`
}
