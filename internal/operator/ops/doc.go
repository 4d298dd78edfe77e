// Package ops implements the operations that the command line and the HTTP API share.
//
// A front end opens a [Session], has it resolve the [Values] of a filter, and passes the result to one of its Plan methods,
// which change nothing. It may show the [Plan] and have it confirmed, and then applies it. Results are shapes of package
// view. Flags, prompts, roles and status codes belong to the front ends, and simple reads call the library directly.
//
// The front ends derive their commands and routes from [JobActions], and flags from the lists of [Field].
package ops
