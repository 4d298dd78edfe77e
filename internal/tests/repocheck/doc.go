// Package repocheck tests the repository's own rules, and compares the documentation with the code.
// It contains only tests. CONTRIBUTING.md gives the reasons for the rules, and .golangci.yml has the others.
package repocheck
