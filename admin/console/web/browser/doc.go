// Package browser tests the console in Chromium, against the real API and database. Run the tests with
// "make console-test".
//
// If COPPICE_SCREENSHOTS names a folder, the tests save pictures of every page there.
package browser
