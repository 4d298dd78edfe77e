package view

import (
	"time"

	"github.com/coppicehq/coppice/internal/store/base/joblog"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// JobLogs is what the attempts of a job have logged.
type JobLogs struct {
	JobID    tree.ID      `json:"job_id"`
	State    tree.State   `json:"state"`
	Queue    string       `json:"queue"`
	Keep     string       `json:"keep" enum:"failed,all,none"` // the attempts whose logs the queue keeps
	Attempts []AttemptLog `json:"attempts"`                    // oldest first
}

// AttemptLog is what one attempt has logged.
type AttemptLog struct {
	Claim        int64     `json:"claim"`   // rises with every attempt
	Attempt      int       `json:"attempt"` // from 1; it starts again after a restore
	Round        int       `json:"round"`
	Status       string    `json:"status" enum:"running,failed,interrupted,ok"`
	Snoozed      bool      `json:"snoozed,omitempty"` // the attempt ended with a snooze; its status is ok
	Version      string    `json:"version,omitempty"` // of the application
	UpdatedAt    time.Time `json:"updated_at"`
	Text         string    `json:"text"`          // plain lines; empty if it is hidden or encrypted
	OmittedBytes int64     `json:"omitted_bytes"` // dropped from the middle, where the text has a line that says so
	Hidden       bool      `json:"hidden"`
	Encrypted    bool      `json:"encrypted"`
}

// QueueLogs says which attempts' logs a queue keeps.
type QueueLogs struct {
	Queue   string          `json:"queue"`
	Keep    store.LogPolicy `json:"keep" enum:"failed,all,none"`
	Changed bool            `json:"changed"` // false: it already had this setting
}

// NewJobLogs returns the view of a job's logs.
func NewJobLogs(id tree.ID, logs *joblog.Logs) JobLogs {
	return JobLogs{JobID: id, State: logs.State, Queue: logs.Queue, Keep: logs.Keep, Attempts: List(logs.Attempts, NewAttemptLog)}
}

// NewAttemptLog returns the view of one log.
func NewAttemptLog(a joblog.Attempt) AttemptLog {
	snoozed := a.Status == joblog.Snoozed
	if snoozed {
		a.Status = joblog.OK // clients have a closed list of statuses
	}
	return AttemptLog{
		Claim: a.Claim, Attempt: a.Attempt, Round: a.Round, Status: a.Status, Snoozed: snoozed, UpdatedAt: a.UpdatedAt, Version: a.Version,
		Text: a.Log.String(), OmittedBytes: a.Log.Omitted, Hidden: a.Hidden, Encrypted: a.Undecrypted != nil,
	}
}
