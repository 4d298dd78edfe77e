// Package nightlyimport is an example of a scheduled pipeline. Suppliers put price lists in a folder, as CSV files with
// the columns sku, name and price. Every night, a schedule starts a run with these stages:
//
//  1. list finds the files.
//  2. load copies each file to a staging table, four at a time. It completes its job in the same transaction, so a
//     file's rows are there exactly once, even if the worker is killed.
//  3. summarize compares the rows with the catalog, and logs the changes and the rows and files that it could not read.
//  4. approve waits for a person. A rejection, or no answer within 20 hours, makes the run a dead letter.
//  5. publish updates the catalog, also in the transaction that completes its job.
//
// The program in the cmd folder runs the import as a service, with metrics and a health check. To try it:
//
//	go run ./examples/nightlyimport/cmd examples/nightlyimport/testdata
//
// Then, in another terminal:
//
//	coppice schedule trigger nightly-import  # instead of waiting for the night
//	coppice signal list
//	coppice signal send ID approve           # the program logs the id
//	curl http://127.0.0.1:9464/metrics
//
// The tests in import_test.go use package enginetest, and let several nights pass without waiting.
package nightlyimport
