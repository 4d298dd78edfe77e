// Package consolebench is the benchmark behind make bench-console. [Load] fills a large database. The package's test then
// times the first requests of every console page, and compares drains with and without open consoles and statistics.
//
// The test reads these variables:
//
//   - COPPICE_CONSOLE_ROWS: the size. Without it, the test only checks that the benchmark works.
//   - COPPICE_CONSOLE_DATABASE: the URL of a migrated database to use and keep, which is loaded if it has no dead letters.
//     The default is a temporary one.
//   - COPPICE_CONSOLE_PAIRS: the number of pairs in each comparison. The default is 4.
package consolebench
