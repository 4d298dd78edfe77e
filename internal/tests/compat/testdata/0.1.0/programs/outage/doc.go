// Package outage is an example of what to do after an outage. A shop sends mailings, each a tree: a letter
// to every reader, and above them a finalizer that says how many were sent. The mail server goes down,
// letters die, and their mailings wait. When it is back, the program does what an operator would, and prints
// what that one would see:
//
//  1. groups: what died, and of what. Not all of it is the outage's;
//  2. a plan: what a retry would bring back. It writes nothing;
//  3. a trial: one tree, to see that the server is back indeed;
//  4. a bulk retry of the rest: a row in the database, which any reaper carries on, with a canary, a pace, and a condition
//     on which it stops;
//  5. what is left: letters that the outage did not kill, which no retry helps. One is corrected, and its mailing completes.
//
// What lives here: the jobs, their handlers, the mail server, and the steps. What does not: the program,
// which is in cmd.
package outage
