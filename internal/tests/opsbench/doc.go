// Package opsbench is the benchmark behind make bench-operations. It runs each operation through Go, the command, the API, SQL and the
// two clients, wherever it exists, and prints tables of the CPU time for each item.
//
// A case is an operation, an interface and a database, as in TestOperations/edit_dead_letters/api/crowded. An "unanalyzed" database is
// new. A "crowded" one has large tables of unrelated jobs, and was analyzed before the case's own jobs arrived. Autovacuum is off.
// Each case gets a copy of its database, and runs there three times: with two items to warm the connections, with a tenth of the
// items, and with all. Each run has a queue of its own, and is followed by a check that it did its work.
//
// The time is that of the benchmark's process, which also serves the API, of the command's or client's process, and of a private server
// without durable commits. It includes a process's start. The server's time for a connection that has closed has steps of 10 ms.
// The counts of statements and pages do not depend on the machine's load. The tables mark a case whose time or pages for each item
// rise with the number of items, or with the unrelated jobs.
//
// RUN selects cases, as in make bench-operations RUN='(edit|move)/go'. The test runs on Linux, and reads these variables:
//
//   - COPPICE_OPERATIONS_ITEMS: the larger size, a multiple of 10. Without it, the test only checks that every case works.
//   - COPPICE_OPERATIONS_UNRELATED: how many dead, finished and live jobs a crowded database has, of each. A multiple of 10,000.
//   - COPPICE_CLIENTS_PYTHON: Python's interpreter. Without it, both clients are skipped. The TypeScript client must have been built.
//   - COPPICE_TEST_COMMAND: the absolute path of a command to measure instead of this checkout's.
package opsbench
