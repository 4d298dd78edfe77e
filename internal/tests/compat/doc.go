// Package compat tests that a program which follows the last release's manual keeps working. Its subpackage upgrade tests that what any release
// stored still opens.
//
// The folder testdata/VERSION has what that manual shows. A name that is exported but not shown is no promise.
//
//	go.txt            the Go names, with their types
//	commands.txt      the commands and flags, with their defaults
//	python.txt        the names of the Python client
//	typescript.txt    the names of the TypeScript client
//	openapi.json      the routes, with their requests and responses
//	*.schema.json     the fields of tree documents and pipeline files
//	programs/         the README's program, the folder examples, the example tests from which the guides quote, and the clients' examples
//	yaml/             the manual's YAML files, by the command that reads them
//
// Additions pass. A removal or a change fails, unless breaks.txt lists it. A recorded program or file is not edited, except in its use of internal
// packages. The clients' examples run in the package clienttest.
//
// docs/internals/releasing.md says how to record a release, and how to list a break.
package compat
