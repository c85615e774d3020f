package identity

import (
	"crypto/rand"
	"fmt"
	"os"
	"time"
)

// InitConfig names a new cluster and its first node.
type InitConfig struct {
	Cluster string // human-readable cluster name [muster]
	Name    string // this node's name [the hostname]
	Secured bool   // see Certificate.Secured
}

// InitResult holds the credentials that Init created, which the caller must put in the replicated state. CAKey is not
// stored anywhere else, and anyone who has it can admit members.
type InitResult struct {
	ClusterID     string
	Name          string // cluster name
	Peer          PeerID // this node's peer ID
	CACertificate []byte
	CAKey         []byte
	Secret        []byte
	SecretHash    []byte
}

// Init creates a new cluster with the node in dir as its first member. It returns ErrHasIdentity if dir already
// contains a membership.
func Init(dir string, cfg InitConfig) (*InitResult, error) {
	if HasMembership(dir) {
		return nil, fmt.Errorf("init %s: %w", dir, ErrHasIdentity)
	}
	if cfg.Cluster == "" {
		cfg.Cluster = "muster"
	}
	if err := CheckName(cfg.Cluster); err != nil {
		return nil, fmt.Errorf("init: cluster %w", err)
	}
	name, err := NodeName(cfg.Name)
	if err != nil {
		return nil, fmt.Errorf("init: %w", err)
	}
	p, err := Prepare(dir)
	if err != nil {
		return nil, fmt.Errorf("init: %w", err)
	}
	f := &InitResult{Name: cfg.Cluster, Peer: p, Secret: NewSecret()}
	f.SecretHash = HashSecret(f.Secret)
	ca, key, err := newAuthority(cfg, time.Now())
	if err != nil {
		return nil, fmt.Errorf("init: %w", err)
	}
	f.CACertificate, f.CAKey, f.ClusterID = ca, key, clusterID(digest(ca))
	certificate, err := CA{CACertificate: ca, CAKey: key, Secured: cfg.Secured}.IssueCertificate(p, name, "")
	if err != nil {
		return nil, fmt.Errorf("init: %w", err)
	}
	return f, Install(dir, Membership{CACertificate: ca, Certificate: certificate})
}

// LoadEdition is EditionOf for the CA that the node in dir trusts.
func LoadEdition(dir string) (int, error) {
	m, err := readMembership(dir)
	if err != nil {
		return 0, err
	}
	return EditionOf(m.CACertificate)
}

// EditionOf returns the edition in a CA certificate, from which package node/migrate tells how old a cluster is.
func EditionOf(caCertificate []byte) (int, error) {
	ca, err := parseAuthority(caCertificate)
	if err != nil {
		return 0, err
	}
	return ca.Edition, nil
}

// NewSecret generates a random secret for a join token.
func NewSecret() []byte {
	secret := make([]byte, secretSize)
	_, _ = rand.Read(secret) // rand.Read never fails
	return secret
}

// NodeName validates and returns a node name. An empty name defaults to the hostname.
func NodeName(name string) (string, error) {
	if name == "" {
		host, err := os.Hostname()
		if err != nil {
			return "", fmt.Errorf("node name: %w", err)
		}
		name = host
	}
	return name, CheckName(name)
}
