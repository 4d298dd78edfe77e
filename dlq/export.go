package dlq

import (
	"context"
	"io"

	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/recovery/archive"
	"github.com/coppicehq/coppice/internal/util/export"
	"github.com/coppicehq/coppice/store/storetype"
)

// ExportOptions configures [Letters.Export]. The zero value writes JSON Lines, with payloads as they are stored.
type ExportOptions struct {
	CSV       bool // write CSV, in which lists and objects are JSON
	Dismissed bool // select among dismissed entries instead
	Decrypt   bool // decrypt payloads and logs with the store's codec, and fail if that is not possible
}

// Export writes the dead letters that match f with their args, attempts and logs, oldest first and in constant memory, and
// returns their number. One that exists throughout is written exactly once, and later deaths are left out. After an error, the
// output is empty or ends with a line that does not parse. docs/reference/retention.md lists the fields. Errors: [ErrBadFilter].
// With a store.Store.Redacted store, it fails rather than leave out the data of a hidden queue.
func (l *Letters) Export(ctx context.Context, w io.Writer, f Filter, o ExportOptions) (int64, error) {
	format := export.JSONLines
	if o.CSV {
		format = export.CSV
	}
	return archive.Export(ctx, l.db, w, f.internal(), archive.Options{Format: format, Dismissed: o.Dismissed, Decrypt: o.Decrypt})
}

// DecryptExport copies an export or archive in JSON Lines from r to w, with its payloads and logs as plaintext.
func DecryptExport(codec storetype.Codec, w io.Writer, r io.Reader) error {
	return archive.Decrypt(payload.NewCipher(codec), w, r)
}

// RequireArchive sets whether a queue's dead letters must be archived before a purge, which then only a reaper with an
// Archiver can do. Deletes are not archived. It returns false if nothing changed.
func (l *Letters) RequireArchive(ctx context.Context, by By, queue string, required bool) (bool, error) {
	return archive.Require(ctx, l.db, queue, required, by)
}
