package view

// Cluster is the state of a Citus cluster.
type Cluster struct {
	Nodes []ClusterNode `json:"nodes"`
	Notes []string      `json:"notes"` // which nodes can go, and what a rebalance would split
}

// ClusterNode is the state of one node.
type ClusterNode struct {
	Number   int           `json:"number,omitempty"` // omitted until it is set up
	Address  string        `json:"address"`
	State    string        `json:"state"`
	Home     bool          `json:"home"`              // it has the schedules and tokens
	Shards   int           `json:"shards"`            // of tenants
	Version  int64         `json:"version,omitempty"` // of its schema
	Problem  string        `json:"problem,omitempty"`
	Contents *NodeContents `json:"contents,omitempty"` // omitted if the node cannot be used
}

// NodeContents counts what is on a node.
type NodeContents struct {
	Jobs            int64 `json:"jobs"`
	DeadLetters     int64 `json:"dead_letters"`
	Dismissed       int64 `json:"dismissed"`
	Bulks           int64 `json:"unfinished_bulks"`
	Unarchived      int64 `json:"unarchived"`
	DedupKeys       int64 `json:"dedup_keys"`
	Groups          int64 `json:"groups"`
	IdempotencyKeys int64 `json:"idempotency_keys"`
	Schedules       int64 `json:"schedules"`
	Tokens          int64 `json:"tokens"`
}

// ClusterDiagnosis is the result of checking a cluster.
type ClusterDiagnosis struct {
	Database Database        `json:"database"` // the coordinator
	Healthy  bool            `json:"healthy"`  // there are no problems, and every node is healthy
	Problems []Problem       `json:"problems"` // of the cluster, including nodes that could not be checked
	Notes    []string        `json:"notes"`
	Nodes    []NodeDiagnosis `json:"nodes"`
}

// NodeDiagnosis is the result of checking one node.
type NodeDiagnosis struct {
	Diagnosis

	Node int `json:"node"`
}
