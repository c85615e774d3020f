package routesecret

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	maxCertificateBytes = 32 << 10
	// Each handshake signs with the key, on a proxy that all routes share. The cost of RSA grows with the cube of its
	// size.
	minRSABits, maxRSABits = 2048, 4096
	maxKeyBytes            = 3 << 10 // in DER form; it limits the time for parsing
)

var errKeyType = fmt.Errorf("its private key is not supported: use RSA with %d to %d bits, ECDSA with P-256, P-384 "+
	"or P-521, or Ed25519", minRSABits, maxRSABits)

// Certificate is a certificate chain with its private key.
type Certificate struct {
	chain []*x509.Certificate // starts with the leaf
	key   *pem.Block
}

// ParseCertificate reads one private key and its certificates in PEM form, in any order.
func ParseCertificate(file []byte) (*Certificate, error) {
	blocks, err := decodeBlocks(file)
	if err != nil {
		return nil, err
	}

	var all []*x509.Certificate
	var keys []*pem.Block
	for _, b := range blocks {
		if strings.HasSuffix(b.Type, "PRIVATE KEY") {
			keys = append(keys, b)
		} else if b.Type == "CERTIFICATE" {
			c, err := x509.ParseCertificate(b.Bytes)
			if err != nil {
				return nil, fmt.Errorf("its certificate number %d is invalid: %w", len(all)+1, err)
			}
			all = append(all, c)
		}
	}
	switch {
	case len(all) == 0:
		return nil, errors.New("it has no certificate in PEM form: concatenate the certificate chain and its key")
	case len(keys) == 0:
		return nil, errors.New("it has no private key in PEM form: concatenate the certificate chain and its key")
	case len(keys) > 1:
		return nil, fmt.Errorf("it has %d private keys, expected one", len(keys))
	}

	chain, err := orderChain(all, keys[0])
	if err != nil {
		return nil, err
	}
	return &Certificate{chain: chain, key: &pem.Block{Type: keys[0].Type, Bytes: keys[0].Bytes}}, nil
}

// decodeBlocks rejects a damaged block, which pem.Decode would skip. Clients would then lack a part of the chain.
func decodeBlocks(file []byte) (blocks []*pem.Block, err error) {
	text, err := normalize(file, maxCertificateBytes)
	if err != nil {
		return nil, err
	}

	const begin = "-----BEGIN "
	for i, rest := range strings.Split(text, begin)[1:] { // the previous file may have lacked its last line feed
		b, _ := pem.Decode([]byte(begin + rest))
		if b == nil {
			return nil, fmt.Errorf("its PEM block number %d is damaged or incomplete", i+1)
		}
		blocks = append(blocks, b)
	}
	return blocks, nil
}

// orderChain puts the key's certificate first, and each issuer after its subject. Of several certificates for the key,
// it keeps the one that expires last.
func orderChain(all []*x509.Certificate, key *pem.Block) ([]*x509.Certificate, error) {
	public, err := publicKeyOf(key)
	if err != nil {
		return nil, err
	}
	var leaves, rest []*x509.Certificate
	for _, c := range all {
		if public.Equal(c.PublicKey) {
			leaves = append(leaves, c)
		} else if !slices.ContainsFunc(rest, c.Equal) {
			rest = append(rest, c)
		}
	}
	if len(leaves) == 0 {
		return nil, errors.New("its private key belongs to none of its certificates")
	}

	last := slices.MaxFunc(leaves, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
	chain := []*x509.Certificate{last}
	for {
		at := slices.IndexFunc(rest, func(c *x509.Certificate) bool {
			return bytes.Equal(c.RawSubject, last.RawIssuer)
		})
		if at < 0 {
			return append(chain, rest...), nil // the others may be cross-signed versions
		}
		last = rest[at]
		chain = append(chain, last)
		rest = slices.Delete(rest, at, at+1)
	}
}

type publicKey interface{ Equal(crypto.PublicKey) bool }

func publicKeyOf(key *pem.Block) (publicKey, error) {
	if key.Type == "ENCRYPTED PRIVATE KEY" || key.Headers["DEK-Info"] != "" {
		return nil, errors.New("its private key has a passphrase: remove that with `openssl pkey -in KEY`")
	}
	if len(key.Bytes) > maxKeyBytes {
		return nil, errKeyType
	}

	switch private := parsePrivateKey(key.Bytes).(type) {
	case nil:
		return nil, errors.New("its private key is invalid: expected PKCS #8, PKCS #1 or SEC 1")
	case *rsa.PrivateKey:
		if bits := private.N.BitLen(); bits >= minRSABits && bits <= maxRSABits {
			return &private.PublicKey, nil
		}
	case *ecdsa.PrivateKey:
		if private.Curve != elliptic.P224() { // TLS has no signature scheme for it
			return &private.PublicKey, nil
		}
	case ed25519.PrivateKey:
		return private.Public().(ed25519.PublicKey), nil
	}
	return nil, errKeyType
}

// parsePrivateKey returns nil for an invalid key. Like crypto/tls, it ignores the type of the PEM block.
func parsePrivateKey(der []byte) any {
	if key, err := x509.ParsePKCS8PrivateKey(der); err == nil {
		return key
	}
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key
	}
	return nil
}

// PEM returns the chain and the key in the form that tls.X509KeyPair accepts.
func (c *Certificate) PEM() string {
	var text []byte
	for _, one := range c.chain {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: one.Raw})...)
	}
	return string(append(text, pem.EncodeToMemory(c.key)...))
}

// CheckHost returns an error unless clients accept the certificate for a route's host, which may be a wildcard.
func (c *Certificate) CheckHost(host string) error {
	leaf := c.chain[0]
	allowsServers := func(u x509.ExtKeyUsage) bool {
		return u == x509.ExtKeyUsageServerAuth || u == x509.ExtKeyUsageAny
	}
	switch {
	case len(leaf.DNSNames) == 0:
		return fmt.Errorf("its certificate has no DNS name in subjectAltName, expected %s", host)
	case leaf.VerifyHostname(host) != nil:
		return fmt.Errorf("its certificate is for %.200q, not for %s", strings.Join(leaf.DNSNames, ", "), host)
	case len(leaf.ExtKeyUsage) > 0 && !slices.ContainsFunc(leaf.ExtKeyUsage, allowsServers):
		return errors.New("its certificate is not for servers: its extendedKeyUsage lacks serverAuth")
	}
	return nil
}

// CheckValidity returns an error if the certificate has expired or is not valid yet.
func (c *Certificate) CheckValidity(now time.Time) error {
	leaf := c.chain[0]
	if now.After(leaf.NotAfter) {
		return fmt.Errorf("its certificate expired at %s", leaf.NotAfter.Format(time.RFC3339))
	}
	if now.Before(leaf.NotBefore) {
		return fmt.Errorf("its certificate is not valid before %s", leaf.NotBefore.Format(time.RFC3339))
	}
	return nil
}
