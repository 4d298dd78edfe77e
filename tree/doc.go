// Package tree defines Coppice's jobs: how they form trees, their states and dead-letter reasons, their options
// and the limits on those.
//
// It contains no SQL and does no I/O. A [Node] describes a job to be inserted, with its children. [NewPlan] checks
// a forest of nodes against every limit before anything is written, and flattens it, ancestors first, into the
// [Spec] rows that are inserted.
//
//	media := tree.Queue("media") // children do not inherit it
//	album := tree.New(Album{ID: 7}, media).Add(
//		tree.New(Resize{Path: "a.png"}, media),
//		tree.New(Resize{Path: "b.png"}, media, tree.MaxAttempts(3)),
//	)
//
// Package engine inserts and runs jobs, package dlq manages dead letters, and package store inspects jobs and queues.
package tree
