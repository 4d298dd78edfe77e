package secret

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestSecretsOfRefusedFilesCountUntilTheyAreWithdrawn(t *testing.T) {
	t.Parallel()
	var m Masker
	m.SetRefused([]string{"TOKEN=Zq7madeUp-41-abcdefgh"})
	result := []byte(`["Zq7madeUp-41-abcdefgh"]`)
	assert.ErrorContains(t, m.Check(result), "the secret TOKEN")
	assert.ErrorContains(t, m.WithGuesses([]string{"API_KEY=Xk2madeUp-77-ijklmnop"}).Check(result), "the secret TOKEN")
	assert.NoError(t, m.Check([]byte(`"Zq7madeUp-41-abc"`)), "a fragment may be there by chance")
	m.SetRefused(nil)
	assert.NoError(t, m.Check(result))
}
