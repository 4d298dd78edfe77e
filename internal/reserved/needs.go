package reserved

// Need is an element of the JSON list under [Needs].
type Need struct {
	Schedule      string `json:"schedule,omitempty"`
	Step          string `json:"step,omitempty"`
	Previous      bool   `json:"previous,omitempty"`
	From          string `json:"from,omitempty"`
	To            string `json:"to,omitempty"`
	TimeoutMillis int64  `json:"timeout_ms,omitempty"`
}
