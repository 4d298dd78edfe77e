package api

import (
	"bytes"
	"cmp"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/dunglas/httpsfv"
)

// The profile of RFC 9421 that both sides implement.
const (
	signatureAlgorithm = "hmac-sha256"
	signatureLifetime  = 5 * time.Minute // from its creation, unless it expires earlier
	signatureSkew      = time.Minute     // how far the signer's clock may be ahead
)

// requiredComponents returns what the signature of a request must cover.
func requiredComponents(r *http.Request) []string {
	components := []string{"@method", "@path", "@query"}
	for _, name := range []string{"content-digest", "idempotency-key"} {
		if len(r.Header.Values(name)) > 0 {
			components = append(components, name)
		}
	}
	return components
}

// computeSignature returns the HMAC of a request's signature base (RFC 9421, section 2.5).
func computeSignature(secret []byte, r *http.Request, input httpsfv.InnerList) ([]byte, error) {
	mac := hmac.New(sha256.New, secret)
	var seen []string
	for _, item := range input.Items {
		name, _ := item.Value.(string)
		value, ok := componentValue(r, name)
		if !ok || len(item.Params.Names()) > 0 || slices.Contains(seen, name) {
			return nil, fmt.Errorf("the component %q is missing, repeated or not supported", name)
		}
		seen = append(seen, name)
		fmt.Fprintf(mac, "%q: %s\n", name, value)
	}
	params, err := httpsfv.Marshal(httpsfv.List{input})
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(mac, `"@signature-params": %s`, params)
	return mac.Sum(nil), nil
}

// componentValue returns a derived component or a header, and whether the request has it.
func componentValue(r *http.Request, name string) (string, bool) {
	target := r.RequestURI // as the client sent it, before a prefix was stripped
	if target == "" {
		target = r.URL.RequestURI()
	} else if absolute, err := url.Parse(target); err == nil && absolute.IsAbs() {
		target = absolute.RequestURI()
	}
	path, query, _ := strings.Cut(target, "?")
	host, scheme := cmp.Or(r.Host, r.URL.Host), "http"
	if r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https" {
		scheme = "https"
	}
	switch name {
	case "@method":
		return cmp.Or(r.Method, http.MethodGet), true
	case "@path":
		return path, true
	case "@query":
		return "?" + query, true
	case "@authority":
		return strings.ToLower(host), true
	case "@scheme":
		return scheme, true
	case "@request-target":
		return target, true
	case "@target-uri":
		return scheme + "://" + host + target, true
	case "host": // package http removes it from the headers
		return host, true
	}
	values := slices.Clone(r.Header.Values(name))
	for i, value := range values {
		values[i] = strings.TrimSpace(value)
	}
	return strings.Join(values, ", "), len(values) > 0 && name == strings.ToLower(name)
}

// readBody returns a request's body, and replaces it with a copy.
func readBody(r *http.Request) ([]byte, error) {
	if r.Body == nil || r.Body == http.NoBody {
		return nil, nil
	}
	defer r.Body.Close() //nolint:errcheck // it has been read
	body, err := io.ReadAll(r.Body)
	if err == nil {
		r.Body = io.NopCloser(bytes.NewReader(body))
	}
	return body, err
}

// Signer signs requests for [SignedRequests]. As the Transport of an [http.Client], it signs each request that the client
// is given, whatever its host, but none that a redirect causes.
type Signer struct {
	// KeyID and Secret are those of a [SigningKey].
	KeyID  string
	Secret []byte
	// Transport sends the signed requests. Nil means [http.DefaultTransport].
	Transport http.RoundTripper
}

// Sign sets a request's Content-Digest, Signature-Input and Signature headers. It reads the body and replaces it with a
// copy. The signature is accepted once, within five minutes, so sign again before a retry.
func (s *Signer) Sign(r *http.Request) error {
	return s.sign(r, time.Now())
}

func (s *Signer) sign(r *http.Request, now time.Time) error {
	body, err := readBody(r)
	if err != nil {
		return fmt.Errorf("coppice: sign the request: %w", err)
	}
	digest := sha256.Sum256(body)
	if err := setDictionary(r.Header, "Content-Digest", "sha-256", httpsfv.NewItem(digest[:])); err != nil {
		return err
	}
	input := httpsfv.InnerList{Params: httpsfv.NewParams()}
	for _, name := range requiredComponents(r) {
		input.Items = append(input.Items, httpsfv.NewItem(name))
	}
	input.Params.Add("created", now.Unix())
	input.Params.Add("expires", now.Add(signatureLifetime).Unix())
	input.Params.Add("keyid", s.KeyID)
	input.Params.Add("nonce", rand.Text())
	input.Params.Add("alg", signatureAlgorithm)
	signature, err := computeSignature(s.Secret, r, input)
	if err != nil {
		return fmt.Errorf("coppice: sign the request: %w", err)
	}
	return cmp.Or(
		setDictionary(r.Header, "Signature-Input", "sig1", input),
		setDictionary(r.Header, "Signature", "sig1", httpsfv.NewItem(signature)))
}

// setDictionary sets a header to a structured dictionary of one member.
func setDictionary(header http.Header, name, key string, member httpsfv.Member) error {
	dictionary := httpsfv.NewDictionary()
	dictionary.Add(key, member)
	value, err := httpsfv.Marshal(dictionary)
	if err != nil {
		return fmt.Errorf("coppice: write %s: %w", name, err)
	}
	header.Set(name, value)
	return nil
}

// RoundTrip signs a copy of the request and sends it.
func (s *Signer) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Response == nil { // otherwise another server could have any request signed by redirecting to it
		r = r.Clone(r.Context())
		if err := s.Sign(r); err != nil {
			return nil, err
		}
	}
	return cmp.Or(s.Transport, http.DefaultTransport).RoundTrip(r)
}
