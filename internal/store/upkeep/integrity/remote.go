package integrity

import "github.com/coppicehq/coppice/store/storetype"

// RemoteQueue is the invariant that a remote worker runs only jobs of the queues that it registered for.
const RemoteQueue storetype.Invariant = "remote_queue"

const remoteQueueRule = `SELECT j.id AS job, j.root_id AS root,
		format('remote worker %s did not register for queue %L', w.id, j.queue) AS detail
	FROM {s}.workers w JOIN {s}.jobs j ON j.worker_id = w.id AND j.state = 'running'
	WHERE w.owner IS NOT NULL AND j.queue <> ALL (w.queues)`
