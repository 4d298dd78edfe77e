package dlqtype

import (
	"fmt"
	"time"
)

// FloorError is returned for a retention shorter than the queue's floor.
type FloorError struct {
	Queue       string        // the queue's name
	Keep, Floor time.Duration // the requested retention, and the minimum
}

func (e *FloorError) Error() string {
	return fmt.Sprintf("coppice: queue %q keeps dead letters for at least %v; %v is too short", e.Queue, e.Floor, e.Keep)
}
