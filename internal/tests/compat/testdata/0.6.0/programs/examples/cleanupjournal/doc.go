// Package cleanupjournal is an example of the "journal first" pattern: the transaction that removes something also
// inserts the job that cleans up after it, with all the data that the job needs. A library keeps albums as rows of a
// table and as folders of files. Removing an album deletes its row and leaves the files to a job, so after a crash
// at any point the files belong either to an album or to a job. The pattern has five rules:
//
//  1. Insert the job in the transaction that deletes the row.
//  2. Put everything to be removed in the args, because the row is gone when the job runs.
//  3. Make each action idempotent. A retry starts from the beginning, so treat a missing file as success.
//  4. Check that the cleanup still applies. If the album was recreated, the files belong to the new album. engine.Guard
//     checks before every attempt, but does not cover an album that is recreated during the attempt. For that, never
//     reuse a path, or hold one lock across the guard, the cleanup and the recreation.
//  5. Do not use the album's name as a dedup key. A job inserted while an earlier job runs would be dropped as a duplicate.
//
// The program is in the cmd folder.
package cleanupjournal
