package api

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/dunglas/httpsfv"
	"github.com/stretchr/testify/require"
)

// SetRecheckInterval changes how often a handler checks the credentials of its streams.
func SetRecheckInterval(handler http.Handler, d time.Duration) { handler.(*server).recheck = d }

// SetClock replaces the link's clock.
func (l *LoginLink) SetClock(now func() time.Time) { l.now = now }

// SignAt is Sign with a creation time.
func (s *Signer) SignAt(r *http.Request, now time.Time) error { return s.sign(r, now) }

// The key and the signature are those of RFC 9421, appendices B.1.5 and B.2.5.
func TestSignatureMatchesTheExampleOfTheRFC(t *testing.T) {
	t.Parallel()
	secret, err := base64.StdEncoding.DecodeString("uzvJfB4u3N0Jy4T7NZ75MDVcr8zSTInedJtkgcu46YW4XByzNJjxBdtjUkdJPBtbmHhIDi6pcl8jsasjlTMtDQ==")
	require.NoError(t, err)
	r := httptest.NewRequest(http.MethodPost, "/foo?param=Value&Pet=dog", nil) // for example.com
	r.Header.Set("Date", "Tue, 20 Apr 2021 02:07:55 GMT")
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Signature-Input", `sig-b25=("date" "@authority" "content-type");created=1618884473;keyid="test-shared-secret"`)
	input, _ := dictionary(r, "Signature-Input").Get("sig-b25")
	signature, err := computeSignature(secret, r, input.(httpsfv.InnerList))
	require.NoError(t, err)
	require.Equal(t, "pxcQw6G3AjtMBQjwo8XzkZf/bws5LelbaMk5rGIGtE8=", base64.StdEncoding.EncodeToString(signature))
}

func FuzzMalformedSignaturesAreRefused(f *testing.F) {
	for _, input := range []string{
		`a=("@method" "@path" "@query");keyid="k";created=1;nonce="n"`, `a=(:YQ==: 1 ?1);keyid="k"`, `a;keyid="k"`, `a=(`,
		`a=("@method" "@path" "@query" "@path";req);keyid="k"`, `a=("@method" "@path" "@query");keyid="k";alg=:YQ==:`, `a=@`, `a=%"`,
	} {
		f.Add(input, "a=:YQ==:")
	}
	v := &verifier{keys: map[string]SigningKey{"k": {ID: "k", Secret: []byte(strings.Repeat("s", MinSecretLength))}}}
	f.Fuzz(func(t *testing.T, input, signature string) {
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.Header.Set("Signature-Input", input)
		r.Header.Set("Signature", signature)
		_, err := v.Authenticate(r)
		require.ErrorIs(t, err, ErrUnauthenticated)
	})
}

func TestFailureLimiterCountsDifferentTokensOfOneNetwork(t *testing.T) {
	t.Parallel()
	var l failureLimiter
	now := time.Now()
	try := func(addr, token string, err error) bool {
		allowed := l.begin(addr, token, now)
		if allowed {
			l.end(addr, token, err)
		}
		return allowed
	}
	for i := range 2 * maxFailures {
		require.True(t, try("[2001:db8::1]:1", fmt.Sprint("valid", i), nil))
		require.True(t, try("[2001:db8::1]:1", "0", errUnknownToken))
	}
	for i := range maxFailures {
		require.True(t, l.begin(fmt.Sprintf("[2001:db8::%d]:1", i), fmt.Sprint(i), now), "tries count before they end")
	}
	require.False(t, try("[2001:db8::ff]:2", "new", nil))
	require.True(t, try("[2001:db8::ff]:2", "valid0", nil))
	require.True(t, try("[2001:db8:1::1]:2", "other", errUnknownToken))
	now = now.Add(failureWindow)
	require.True(t, try("[2001:db8::ff]:2", "new", nil))
}
