package archive

import "strings"

// ImportedColumns lists the columns of dead_jobs that an import writes.
func ImportedColumns() []string { return strings.Fields(importedColumns()) }
