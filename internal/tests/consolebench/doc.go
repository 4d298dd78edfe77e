// Package consolebench is the benchmark behind make bench-console. [Load] fills a large database. The package's test then
// times the first requests of every console page, and compares drains with and without open consoles and statistics.
// A second test compares searches with hand-written SQL. It needs only [LoadHistory], so it is quick to run alone:
//
//	COPPICE_ALL=1 COPPICE_CONSOLE_ROWS=10000000 go test -count 1 -v -run TestSearchAtScale ./internal/tests/consolebench
//
// A third times the list of schedules and the status, with 400 days of records for each schedule, in a temporary database:
//
//	COPPICE_ALL=1 COPPICE_CONSOLE_SCHEDULES=1000 go test -count 1 -v -run TestSchedulesAtScale ./internal/tests/consolebench
//
// The tests read these variables:
//
//   - COPPICE_CONSOLE_ROWS: the size. Without it, the test only checks that the benchmark works.
//   - COPPICE_CONSOLE_SCHEDULES: the same for the third test.
//   - COPPICE_CONSOLE_DATABASE: the URL of a migrated database to use and keep, which is loaded if it is empty.
//     The default is a temporary one.
//   - COPPICE_CONSOLE_PAIRS: the number of pairs in each comparison. The default is 4.
package consolebench
