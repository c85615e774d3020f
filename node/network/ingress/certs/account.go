package certs

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"slices"
	"strings"
)

// The values of the entries under holderKeys.
const (
	servingHolder  = "\x01" // an ingress node without ACME settings
	orderingHolder = "\x02" // an ingress node with ACME settings
	formerHolder   = "\x03" // a member that is no longer an ingress node
)

func usesACME(entries map[string][]byte) bool {
	for key, value := range entries {
		if strings.HasPrefix(key, holderKeys) && string(value) == orderingHolder {
			return true
		}
	}
	return false
}

// series identifies the ACME certificates whose keys are not suspected to be stolen. It is the first account key under
// which they were ordered. The stored value starts with a digest of the account key for which it is valid.
func (c Cluster) series() []byte {
	digest := sha256.Sum256(c.entries[accountKey])
	if series, ok := bytes.CutPrefix(c.entries[seriesKey], digest[:]); ok {
		return series
	}
	return c.entries[accountKey]
}

// updateAccountKey creates or replaces the ACME account key.
//
// The proxies answer every challenge for this key, so anyone who holds the key can obtain certificates. The key is
// therefore replaced when a node that had access to it stops being an ingress node, and when the cluster's CA is
// rotated. CAs limit orders, so the certificates are replaced too only if they may have been stolen.
func (u *update) updateAccountKey() error {
	retired, removed := u.updateHolders()
	newSeries := removed || u.entries[accountKey] == nil || !slices.Equal(u.entries[authorityKey], u.Authority.PEM())
	if !retired && !newSeries {
		return nil
	}
	key, err := newKey()
	if err != nil {
		return err
	}
	der, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		return err
	}
	var series []byte
	if digest := sha256.Sum256(der); !newSeries {
		series = append(digest[:], u.series()...)
	}
	u.set(seriesKey, series)
	u.set(accountKey, der)
	u.set(authorityKey, u.Authority.PEM())
	return nil
}

// updateHolders reports whether a holder of the keys has stopped serving, or is no longer trusted with them. A node that
// has left at its own request counts as removed, because a thief can make that request too.
func (u *update) updateHolders() (retired, removed bool) {
	for key, value := range u.entries {
		switch peer, ok := strings.CutPrefix(key, holderKeys); {
		case !ok:
		case !u.MayHoldKeys(peer):
			removed = true
			u.set(key, nil)
		case !u.IsIngress(peer) && string(value) != formerHolder:
			retired = true
			u.set(key, []byte(formerHolder))
		}
	}
	return retired, removed
}
