// Package integration tests several protocols together: against a model, in every interleaving, and for query plans.
package integration
