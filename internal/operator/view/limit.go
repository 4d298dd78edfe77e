package view

import (
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/store/storetype"
)

// Limit is the settings and current use of a named limit.
type Limit struct {
	Key              string  `json:"key"`
	MaxRunning       int     `json:"max_running"` // 0: no limit
	Rate             float64 `json:"rate"`        // starts per second; 0: no limit
	Burst            float64 `json:"burst"`
	Tokens           float64 `json:"tokens"`
	NextTokenSeconds float64 `json:"next_token_seconds"` // 0: no job is waiting for a token
	Running          int     `json:"running"`
	Parked           int     `json:"parked"` // counted up to 1,000
}

// LimitRemoval is the result of removing a named limit.
type LimitRemoval struct {
	Key     string `json:"key"`
	Changed bool   `json:"changed"`
}

// QueueLimit is the result of setting how many jobs of a queue may run at once.
type QueueLimit struct {
	Queue      string `json:"queue"`
	MaxRunning int    `json:"max_running"` // 0: no limit
	Changed    bool   `json:"changed"`     // false: it already had this setting
}

// NewLimit returns the view of a named limit.
func NewLimit(l storetype.LimitRow) Limit {
	return Limit{l.Key, l.MaxRunning, l.Rate, l.Burst, l.Tokens, l.NextToken.Seconds(), l.Running, l.Parked}
}

// NewLimitSettings returns the view of a limit that was just set, without its usage.
func NewLimitSettings(key string, l claim.Limit) Limit {
	return Limit{Key: key, MaxRunning: l.MaxRunning, Rate: l.Rate, Burst: l.Burst}
}
