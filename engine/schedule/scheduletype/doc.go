// Package scheduletype declares the types that package engine/schedule stores in the database or reads from it. That package has
// their constants and the other names that the comments here mention, and aliases such as schedule.Definition.
package scheduletype
