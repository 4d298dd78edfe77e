// Package testcluster gives a test a coordinator and its nodes, each a PostgreSQL server of its own. It works on Unix only.
//
// If COPPICE_CITUS_BIN names the programs of a PostgreSQL with Citus, they are a real Citus cluster. Otherwise they are plain
// servers with stand-ins for Citus's catalog, which place tenants but neither delegate calls nor move rows.
package testcluster
