package main

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"go.step.sm/crypto/pemutil"
)

// signer signs through the REST API. Go's x509 package gives a crypto.MessageSigner the whole certificate,
// CRL or CSR, so each party can decode it and apply its rules.
type signer struct {
	client      *http.Client
	url, secret string
	name        string
	public      *ecdsa.PublicKey
	// Requests expire after this time. With zero, they wait for approvers as long as the daemon allows.
	timeout time.Duration
}

var _ crypto.MessageSigner = (*signer)(nil)

// response has the fields that this program reads from a key, an open request, a result or an error.
type response struct {
	PEM           string
	Request       string
	Signatures    []struct{ DER string }
	Code, Message string
}

// newSigner looks up a key at the daemon that the environment names.
func newSigner(name string) (*signer, error) {
	s := &signer{
		url:    strings.TrimSuffix(os.Getenv("ECDSA_MPC_URL"), "/"),
		secret: os.Getenv("ECDSA_MPC_SECRET"),
		name:   name,
	}
	if !strings.HasPrefix(s.url, "https://") || s.secret == "" {
		return nil, errors.New("set ECDSA_MPC_URL to a daemon's HTTPS address, and ECDSA_MPC_SECRET to a client's ID.SECRET")
	}
	var err error
	if s.client, err = newClient(os.Getenv("ECDSA_MPC_CA_FILE")); err != nil {
		return nil, err
	}
	key, _, err := s.call(context.Background(), http.MethodGet, "/v1/keys/"+url.PathEscape(name), nil)
	if err != nil {
		return nil, err
	}
	parsed, err := pemutil.Parse([]byte(key.PEM))
	if s.public, _ = parsed.(*ecdsa.PublicKey); err != nil || s.public == nil {
		return nil, fmt.Errorf("the key %s is not on P-256", name)
	}
	return s, nil
}

// newClient trusts the certificates in caFile, or those of the system if caFile is "".
func newClient(caFile string) (*http.Client, error) {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	if caFile != "" {
		certificates, err := pemutil.ReadCertificateBundle(caFile)
		if err != nil {
			return nil, err
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		for _, certificate := range certificates {
			transport.TLSClientConfig.RootCAs.AddCert(certificate)
		}
	}
	return &http.Client{
		Transport: transport,
		Timeout:   time.Minute,
		// A redirect could send the secret over plain HTTP.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}, nil
}

func (s *signer) Public() crypto.PublicKey { return s.public }

func (s *signer) Sign(io.Reader, []byte, crypto.SignerOpts) ([]byte, error) {
	return nil, errors.New("the cluster signs whole certificates, not digests")
}

func (s *signer) SignMessage(_ io.Reader, message []byte, options crypto.SignerOpts) ([]byte, error) {
	if options.HashFunc() != crypto.SHA256 {
		return nil, fmt.Errorf("the cluster signs with SHA-256, not with %v", options.HashFunc())
	}
	kind, err := messageType(message)
	if err != nil {
		return nil, err
	}
	ctx := context.Background()
	request := map[string]any{"key": s.name, "items": []map[string]any{{"kind": kind, "message": message}}}
	if s.timeout != 0 {
		request["timeout"] = s.timeout.Milliseconds()
		// Wait a little longer than the request lasts, to learn from the daemon why it has ended.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.timeout+3*time.Second)
		defer cancel()
	}
	body, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	result, isOpen, err := s.call(ctx, http.MethodPost, "/v1/sign", body)
	if isOpen {
		fmt.Fprintln(os.Stderr, "Waiting for request", result.Request)
	}
	for isOpen {
		result, isOpen, err = s.call(ctx, http.MethodGet, "/v1/requests/"+result.Request+"?wait=30s", nil)
	}
	if err != nil {
		return nil, err
	}
	if len(result.Signatures) != 1 {
		return nil, errors.New("the daemon has not returned one signature")
	}
	// The x509 package verifies the signature.
	return hex.DecodeString(result.Signatures[0].DER)
}

// messageType tells the structures that Go signs apart by their first field, the version.
func messageType(message []byte) (string, error) {
	var content struct{ Version asn1.RawValue }
	if _, err := asn1.Unmarshal(message, &content); err != nil {
		return "", err
	}
	switch {
	case content.Version.Class == asn1.ClassContextSpecific:
		return "certificate", nil
	case bytes.Equal(content.Version.Bytes, []byte{0}):
		return "certificate-request", nil
	default:
		return "crl", nil
	}
}

// call makes one API call. isOpen reports status 202: the request has not ended yet.
func (s *signer) call(ctx context.Context, method, path string, body []byte) (result response, isOpen bool, err error) {
	request, err := http.NewRequestWithContext(ctx, method, s.url+path, bytes.NewReader(body))
	if err != nil {
		return result, false, err
	}
	request.Header.Set("Authorization", "Bearer "+s.secret)
	reply, err := s.client.Do(request)
	if err != nil {
		return result, false, err
	}
	defer reply.Body.Close()
	if err := json.NewDecoder(reply.Body).Decode(&result); err != nil {
		return result, false, fmt.Errorf("%s answers with status %s: %w", s.url, reply.Status, err)
	}
	if reply.StatusCode != http.StatusOK && reply.StatusCode != http.StatusAccepted {
		return result, false, fmt.Errorf("%s: %s", result.Code, result.Message)
	}
	return result, reply.StatusCode == http.StatusAccepted, nil
}
