// Package queues keeps the rows of the queues table: their creation, settings, pauses and removal.
package queues
