// Package outage is an example of recovering from an outage. A shop sends mailings. Each is a tree, with a letter for
// every reader and a finalizer that reports how many were sent. The mail server goes down, letters die, and their
// mailings stall. When the server is back, the program takes an operator's steps and prints the results:
//
//  1. Group the dead letters by cause. The outage did not cause all of them.
//  2. Plan a retry, which writes nothing.
//  3. Retry one tree as a trial, to confirm that the server is back.
//  4. Retry the others with a bulk operation that has a canary, a rate limit and a stop condition. It is stored in the
//     database, so any reaper can continue it.
//  5. Edit and retry the remaining letter, whose address was mistyped, so that its mailing completes.
//
// The program is in the cmd folder.
package outage
