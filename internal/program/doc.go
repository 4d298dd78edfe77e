// Package program runs jobs as child processes. docs/programs.md describes what a program gets and may do.
package program
