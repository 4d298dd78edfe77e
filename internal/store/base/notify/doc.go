// Package notify sends and receives the notifications that wake workers and callers that wait for jobs. They are best
// effort: polling finds everything without them.
//
//   - send.go: the channels, their payloads and the senders.
//   - commit.go: wake-ups that wait for the commit of a caller's transaction.
//   - listen.go: the listeners and their connection.
//   - empty.go: the announcements with which idle workers take turns.
//   - await.go: subscribing to the end of jobs, and reading their final states.
package notify
