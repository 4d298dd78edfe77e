// Package citus runs the whole product on a cluster whose nodes change and fail, and measures its CPU time per job.
// make test-citus runs it on real Citus, and make check-all on plain servers.
package citus
