// Package tree is the vocabulary of Coppice: what a job is, how jobs join into trees, which states
// and reasons there are, which options a job takes and within which limits.
//
// It holds no SQL and does no I/O. A [Node] describes a job that does not exist yet, with the
// children it is to have; [Plan] checks a forest of nodes against every limit before anything is
// written and flattens it, ancestors first, into the [Spec] rows that package store inserts.
//
//	media := tree.Queue("media") // children do not inherit it
//	album := tree.New(Album{ID: 7}, media).Add(
//		tree.New(Resize{Path: "a.png"}, media),
//		tree.New(Resize{Path: "b.png"}, media, tree.MaxAttempts(3)),
//	)
//
// What does not live here: running jobs (package engine), the tables (package store) and operations on dead letters
// (package dlq).
package tree
