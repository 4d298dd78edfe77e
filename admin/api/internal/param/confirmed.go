package param

import "time"

// Confirmed limits an action with a filter to what its dry run counted.
type Confirmed struct {
	AsOf       *time.Time `json:"as_of,omitempty" doc:"From a dry run. Excludes later failures or inserts; ages are measured from it."`
	MaxMatched *int64     `json:"max_matched,omitempty" minimum:"0" doc:"A dry run's matched. If more match, the action is refused with 409."`
}
