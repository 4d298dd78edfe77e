package store

// ToUTF8 converts text as the reads of a connection with that client encoding do.
func ToUTF8(text []byte, encoding string) []byte { return toUTF8(text, encoding) }
