package storetype

// Codec encrypts the args, results, checkpoints and step results of jobs. Package engine/encryption has one for AES-GCM.
//
// The methods are called concurrently, for every value, so they should do no I/O. They must not change their arguments,
// and their errors, which are stored and logged, must not quote the plaintext.
type Codec interface {
	// Encrypt returns the id of the key that it used, and the ciphertext. The id is stored as plaintext, and is 1 to 128 letters,
	// digits, ".", "_", "/" or "-". The ciphertext may be at most 4 KiB longer than the plaintext.
	Encrypt(plaintext, additionalData []byte) (keyID string, ciphertext []byte, err error)
	// Decrypt must fail unless additionalData is what Encrypt was given: it names the job's kind and the field.
	Decrypt(keyID string, ciphertext, additionalData []byte) (plaintext []byte, err error)
}
