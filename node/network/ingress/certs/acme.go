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

	"golang.org/x/crypto/acme"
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

// order obtains a certificate for a host from the ACME CA and returns it in PEM form. The ingress proxies answer the
// CA's HTTP-01 challenge.
func (a ACME) order(ctx context.Context, accountKey []byte, host string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	c, err := a.newClient(accountKey)
	if err != nil {
		return "", err
	}
	defer c.HTTPClient.CloseIdleConnections()
	account := &acme.Account{}
	if a.Email != "" {
		account.Contact = []string{"mailto:" + a.Email}
	}
	if _, err := c.Register(ctx, account, acme.AcceptTOS); err != nil && !errors.Is(err, acme.ErrAccountAlreadyExists) {
		return "", fmt.Errorf("register at %s: %w", a.Directory, err)
	}
	order, err := c.AuthorizeOrder(ctx, acme.DomainIDs(host))
	if err != nil {
		return "", err
	}
	for _, url := range order.AuthzURLs {
		if err := authorize(ctx, c, url); err != nil {
			return "", err
		}
	}
	if _, err := c.WaitOrder(ctx, order.URI); err != nil {
		return "", err
	}
	return finalize(ctx, c, order, host)
}

func (a ACME) newClient(accountKey []byte) (*acme.Client, error) {
	key, err := x509.ParseECPrivateKey(accountKey)
	if err != nil {
		return nil, fmt.Errorf("account key: %w", err)
	}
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
	return &acme.Client{
		Key: key, DirectoryURL: a.Directory, UserAgent: "muster",
		HTTPClient: &http.Client{Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: config}},
	}, nil
}

// authorize proves control of a host name to the ACME CA by completing an HTTP-01 challenge.
func authorize(ctx context.Context, c *acme.Client, url string) error {
	z, err := c.GetAuthorization(ctx, url)
	if err != nil || z.Status == acme.StatusValid {
		return err
	}
	at := slices.IndexFunc(z.Challenges, func(c *acme.Challenge) bool { return c.Type == "http-01" })
	if at < 0 {
		return errors.New("the CA offers no http-01 challenge")
	}
	if _, err := c.Accept(ctx, z.Challenges[at]); err != nil {
		return err
	}
	_, err = c.WaitAuthorization(ctx, url)
	return err
}

func finalize(ctx context.Context, c *acme.Client, order *acme.Order, host string) (string, error) {
	key, err := newKey()
	if err != nil {
		return "", err
	}
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{DNSNames: []string{host}}, key)
	if err != nil {
		return "", err
	}
	chain, _, err := c.CreateOrderCert(ctx, order.FinalizeURL, csr, true)
	if err != nil {
		// The library polls the URL in the response's Location header, which a CA may omit. Poll the known URL instead.
		issued, waitErr := c.WaitOrder(ctx, order.URI)
		if waitErr != nil || issued.Status != acme.StatusValid {
			return "", errors.Join(waitErr, err)
		}
		if chain, err = c.FetchCert(ctx, issued.CertURL, true); err != nil {
			return "", err
		}
	}
	text, err := encodePair(chain, key)
	if err != nil {
		return "", err
	}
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
	return acme.JWKThumbprint(key.Public())
}
