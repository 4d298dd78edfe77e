// Package lease keeps the leases of workers, and rescues the jobs of those that have expired. See
// docs/internals/leases.md.
package lease
