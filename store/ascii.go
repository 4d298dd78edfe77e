package store

// ASCII returns e with its texts escaped to ASCII, which every database encoding accepts, and reports whether anything
// changed. Result remains equivalent JSON.
func (e Ending) ASCII() (plain Ending, changed bool) {
	plain = e
	if e.Result != nil {
		plain.Result = []byte(escapeNonASCII(string(e.Result)))
	}
	plain.Error, plain.Stack, plain.Circuit = escapeNonASCII(e.Error), escapeNonASCII(e.Stack), escapeNonASCII(e.Circuit)
	return plain, len(plain.Result) != len(e.Result) || plain.Error != e.Error || plain.Stack != e.Stack || plain.Circuit != e.Circuit
}

// asciiCircuits returns the reports with their names and errors escaped to ASCII. Escaping the encoded JSON instead
// would make later reads fail.
func asciiCircuits(all []CircuitReport) []CircuitReport {
	plain := make([]CircuitReport, len(all))
	for i, c := range all {
		c.Name, c.Error = escapeNonASCII(c.Name), escapeNonASCII(c.Error)
		plain[i] = c
	}
	return plain
}
