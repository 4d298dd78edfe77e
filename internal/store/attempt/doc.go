// Package attempt holds what a running job reads and writes: steps, progress and the results of its children.
package attempt
