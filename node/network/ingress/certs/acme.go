package certs

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"muster/isolate/lib/httpheader"
)

// orderTimeout is the timeout for one ACME certificate order. During this time, the leader does not let another node
// order a certificate for the same host.
const orderTimeout = 2 * time.Minute

// ACME configures orders from an ACME CA.
type ACME struct {
	Directory string // the CA's directory URL; empty disables orders
	Email     string // the account's contact address; optional
	CAFile    string // PEM file with the CAs that verify the ACME server's TLS certificate [the system's roots]
}

// order obtains the certificate that the leader has assigned. The ingress proxies answer the CA's HTTP-01 challenge.
func (a ACME) order(ctx context.Context, assigned Response) orderResult {
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	c, err := a.newClient()
	if err != nil {
		return orderResult{host: assigned.Order, err: err}
	}
	defer c.transport.CloseIdleConnections()
	text, err := c.order(ctx, assigned)
	return orderResult{assigned.Order, text, err, c.transport.retryAfter}
}

// acmeClient is a session with an ACME CA. It is not safe for concurrent use.
type acmeClient struct {
	*acme.Client
	account   acme.Account
	transport *retryAfterTransport
}

// retryAfterTransport records the Retry-After header of a failure, which the library's errors omit.
type retryAfterTransport struct {
	*http.Transport
	retryAfter time.Duration // of the latest response
}

func (t *retryAfterTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := t.Transport.RoundTrip(r)
	if t.retryAfter = 0; err == nil && response.StatusCode >= http.StatusBadRequest {
		t.retryAfter, _ = httpheader.RetryAfter(response.Header)
	}
	return response, err
}

func (a ACME) newClient() (*acmeClient, error) {
	config := &tls.Config{}
	if a.CAFile != "" {
		roots, err := os.ReadFile(a.CAFile)
		if err != nil {
			return nil, fmt.Errorf("acme_ca_file: %w", err)
		}
		if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM(roots) {
			return nil, fmt.Errorf("acme_ca_file: %s has no PEM certificate", a.CAFile)
		}
	}
	transport := &retryAfterTransport{Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: config}}
	c := &acmeClient{transport: transport, account: acme.Account{TermsOfServiceAgreed: true}, Client: &acme.Client{
		Directory: a.Directory, UserAgent: "muster", PollInterval: time.Second, HTTPClient: &http.Client{Transport: transport},
	}}
	if a.Email != "" {
		c.account.Contact = []string{"mailto:" + a.Email}
	}
	return c, nil
}

// order returns a new certificate and its key in PEM form.
func (c *acmeClient) order(ctx context.Context, assigned Response) (text string, err error) {
	if c.account.PrivateKey, err = x509.ParseECPrivateKey(assigned.AccountKey); err != nil {
		return "", fmt.Errorf("account key: %w", err)
	}
	if c.account, err = c.NewAccount(ctx, c.account); err != nil { // also finds an existing account
		return "", fmt.Errorf("register at %s: %w", c.Directory, err)
	}
	order, err := c.createOrder(ctx, assigned.Order, assigned.Replaces)
	if err != nil {
		return "", err
	}
	for _, url := range order.Authorizations {
		if err := c.authorize(ctx, url); err != nil {
			return "", err
		}
	}
	return c.finalize(ctx, order, assigned.Order)
}

// createOrder names the certificate that the order replaces, if the CA supports that (RFC 9773, section 5). The CA
// rejects the name if the certificate belongs to an earlier account or has been replaced already.
func (c *acmeClient) createOrder(ctx context.Context, host, replaces string) (acme.Order, error) {
	directory, err := c.GetDirectory(ctx)
	if err != nil {
		return acme.Order{}, err
	}
	names := []acme.Identifier{{Type: "dns", Value: host}}
	if replaces != "" && directory.RenewalInfo != "" {
		order, err := c.NewOrder(ctx, c.account, acme.Order{Identifiers: names, Replaces: replaces})
		problem, rejected := errors.AsType[acme.Problem](err)
		if !rejected || problem.Status == http.StatusTooManyRequests || c.transport.retryAfter > 0 {
			return order, err
		}
	}
	return c.NewOrder(ctx, c.account, acme.Order{Identifiers: names})
}

// authorize proves control of a host name to the ACME CA by completing an HTTP-01 challenge.
func (c *acmeClient) authorize(ctx context.Context, url string) error {
	z, err := c.GetAuthorization(ctx, c.account, url)
	if err != nil || z.Status == acme.StatusValid {
		return err
	}
	at := slices.IndexFunc(z.Challenges, func(c acme.Challenge) bool { return c.Type == acme.ChallengeTypeHTTP01 })
	if at < 0 {
		return errors.New("the CA offers no http-01 challenge")
	}
	if _, err := c.InitiateChallenge(ctx, c.account, z.Challenges[at]); err != nil {
		return err
	}
	_, err = c.PollAuthorization(ctx, c.account, z)
	return err
}

func (c *acmeClient) finalize(ctx context.Context, order acme.Order, host string) (string, error) {
	key, err := newKey()
	if err != nil {
		return "", err
	}
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{DNSNames: []string{host}}, key)
	if err != nil {
		return "", err
	}
	if order, err = c.FinalizeOrder(ctx, c.account, order, csr); err != nil {
		return "", err
	}
	chains, err := c.GetCertificateChain(ctx, c.account, order.Certificate) // the CA's default chain is first
	if err != nil {
		return "", err
	}
	private, err := encodePair(nil, key)
	if err != nil {
		return "", err
	}
	text := string(chains[0].ChainPEM) + "\n" + private
	pair, err := parsePair(text)
	if err == nil {
		err = pair.Leaf.VerifyHostname(host)
	}
	if err != nil {
		return "", fmt.Errorf("the CA returned an unusable certificate: %w", err)
	}
	return text, nil
}

func thumbprint(accountKey []byte) (string, error) {
	key, err := x509.ParseECPrivateKey(accountKey)
	if err != nil {
		return "", fmt.Errorf("ACME account key: %w", err)
	}
	return (&acme.Account{PrivateKey: key}).Thumbprint()
}
