package tree

import "strconv"

// ID identifies a job. Ids come from one database sequence, start at 1 and only increase; a parent's id is always lower
// than its children's. Zero means no job. A tree has the id of its root.
type ID int64

// String returns the id in decimal.
func (id ID) String() string { return strconv.FormatInt(int64(id), 10) }

// WorkerID identifies one run of one worker process. Zero means no worker.
type WorkerID int64
