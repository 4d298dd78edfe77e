// Package store implements Coppice on PostgreSQL. It holds the statements that insert, claim, settle and read jobs, one
// file per concern, with plain SQL next to the Go method that runs it. List filters are built with Squirrel; the hot
// path is literal SQL.
//
// Every query documents the index it should use and, if it takes locks, which rows it locks and in what order.
// docs/internals.md describes the protocols and the overall lock order.
//
// Other packages define what a job is (tree), when to claim and how to run handlers (engine), and the tables themselves
// (migrations).
package store
