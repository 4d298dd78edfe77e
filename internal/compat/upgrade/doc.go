// Package upgrade tests that what a release stored opens under this code, and that a release's processes keep working
// while the schema is migrated. See docs/compatibility.md.
package upgrade
