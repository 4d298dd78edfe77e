package secret

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestOnlyWholeSecretsOfRefusedFilesAreMaskedInAResult(t *testing.T) {
	t.Parallel()
	var m Masker
	m.SetRefused(ThisProcess, []string{"TOKEN=Zq7madeUp-41-abcdefgh"})
	m.SetRefused(AnyWorker, []string{`CONFIG={"password":"open sesame","project":"analytics-production"}`})
	for _, c := range []struct{ result, want, name string }{
		{`["Zq7madeUp-41-abcdefgh",1,"Zq7madeUp-41-abcdefgh"]`, `["[redacted]",1,"[redacted]"]`, "TOKEN"},
		{`"?p=open%20sesame&a=b"`, `"?p=[redacted]&a=b"`, "CONFIG"},
		{`"Zq7madeUp-41-abc in analytics-production"`, `"Zq7madeUp-41-abc in analytics-production"`, ""},
	} {
		got, name := m.MaskRefused([]byte(c.result))
		assert.Equal(t, c.want, string(got))
		assert.Equal(t, c.name, name)
		assert.NoError(t, m.Check([]byte(c.result)))
	}
	m.SetRefused(AnyWorker, nil)
	_, name := m.MaskRefused([]byte("open sesame"))
	assert.Empty(t, name)
}
