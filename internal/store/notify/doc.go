// Package notify sends and receives the notifications that wake workers and waiters. They are hints: polling finds
// everything without them.
package notify
