// Package compat tests that the current code keeps the promises of every release.
//
// Each release has a folder in testdata, such as testdata/0.2.0, which is never edited:
//
//	api.txt            every exported name of the public packages, with its type
//	commands.txt       the commands, aliases, flags and environment variables of the command line
//	json.txt           the fields of everything that --json prints
//	openapi.json       the HTTP API, with the names of its schemas
//	*.schema.json      the schemas of tree documents and pipeline files
//	python.txt         the public names of the Python client
//	typescript.txt     the public names of the TypeScript client
//	scripts/           commands, programs, SQL and requests to run, with the release's results. These include the SQL
//	                   functions, the metrics, and what coppice work gives to programs and webhooks
//	programs/          the README's program and the examples
//	SHA256SUMS         the checksums of all these files
//
// Additions pass. A removal or a change fails. A script that a later release repeats, with the same results or more, runs only
// for that release.
//
// To record a release, run "npm ci" in clients/typescript, and then this in a checkout of it:
//
//	COPPICE_ALL=1 COPPICE_RECORD=0.6.0 go test -count 1 -run TestRecordRelease ./internal/tests/compat
//
// COPPICE_RECORD_SOURCE names another checkout to record. Recording refuses a version that has a folder. It runs the
// scripts of the newest release, and the files in testdata/next/scripts, which add to them or replace them by name.
// It fails until the scripts cover every command, flag and JSON field. Delete testdata/next afterwards. The format of
// scripts is described in script_test.go.
package compat
