package engine_test

import "github.com/coppicehq/coppice/internal/testutil/testcheck"

// databaseOfExample is [testcheck.DatabaseOfExample], under the name that the examples show.
func databaseOfExample() (release func()) { return testcheck.DatabaseOfExample() }
