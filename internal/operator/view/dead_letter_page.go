package view

// DeadLetterPage is a page of dead letters, with the job counts of the selected queues.
type DeadLetterPage struct {
	DeadLetters
	Counts JobCounts `json:"counts"`
}

// JobCounts counts the jobs of some queues in one snapshot.
type JobCounts struct {
	Live        int64 `json:"live"`
	LiveAtLeast bool  `json:"live_at_least"` // counting stopped at Live
	Dead        int64 `json:"dead"`
}
