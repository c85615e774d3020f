package cli

import (
	"context"
	"crypto/sha256"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"muster/node/client"
)

// Fingerprint returns the SHA-256 fingerprint of a DER-encoded certificate.
func Fingerprint(der []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(der)) }

// ClusterCAs returns the DER-encoded CA certificates that a node serves. There are two during a CA rotation.
func ClusterCAs(ctx context.Context, nodes *client.Client) (out [][]byte, err error) {
	text, err := DownloadCAs(ctx, nodes)
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		out = append(out, block.Bytes)
	}
	return out, err
}

// certificateTimeout is how long to wait for a node that has just started to get its first certificate.
const certificateTimeout = 5 * time.Second

// DownloadCAs returns the cluster's CA certificates in PEM format.
func DownloadCAs(ctx context.Context, nodes *client.Client) (text []byte, err error) {
	err = Retry(ctx, certificateTimeout, func() (bool, error) {
		body, err := nodes.Download(ctx, "/muster/v1/ca.pem")
		if err != nil {
			return HasStatus(err, http.StatusServiceUnavailable), err
		}
		text, err = io.ReadAll(io.LimitReader(body, 1<<20))
		return false, errors.Join(err, body.Close())
	})
	return text, err
}

// Fingerprints returns the fingerprints of certificates as a comma-separated list.
func Fingerprints(certificates [][]byte) string {
	var list []string
	for _, der := range certificates {
		list = append(list, Fingerprint(der))
	}
	return strings.Join(list, ",")
}
