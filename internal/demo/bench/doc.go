// Package bench implements `coppice bench`. It measures how fast the engine drains no-op jobs, flat or in trees, on an
// existing database.
//
// A rate covers only the drain: every job is inserted before the clock starts, and it stops when the worker has
// committed the last outcome. A run fails unless every job ran exactly once, every finalizer read exactly its
// children's results, and the tables are in the expected state.
//
// [WithSchema] provides temporary tables.
//
// Comparisons with other systems are in the separate module /bench. Go benchmarks of single functions are beside the
// code that they measure.
package bench
