// Package supervisor is the process that starts a worker's programs on Unix, and kills them if the worker is killed.
//
// An executable that imports it becomes a supervisor when it is started under the supervisor's name. That happens while this
// package is initialized, because initializing all the others would cost each of a worker's slots time and memory. Go
// initializes a package soon after its imports, so this one must have few.
package supervisor
