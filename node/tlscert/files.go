package tlscert

import (
	"crypto/tls"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"time"
)

// reloadInterval is how often the files are checked for changes.
const reloadInterval = 10 * time.Second

// Files provides an operator's certificate chain and key from PEM files. Changes to the files take effect without a
// restart.
type Files struct {
	certificate, key string
	log              *slog.Logger

	mu        sync.Mutex
	current   *tls.Certificate
	modTimes  [2]time.Time // modification times of the files when they were loaded
	lastCheck time.Time
}

// Open loads the certificate chain and the key.
func Open(certificate, key string, log *slog.Logger) (*Files, error) {
	f := &Files{certificate: certificate, key: key, log: log}
	return f, f.read(time.Now())
}

// Certificate returns the most recent certificate that was loaded successfully.
func (f *Files) Certificate() (*tls.Certificate, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if now := time.Now(); now.Sub(f.lastCheck) >= reloadInterval {
		if err := f.read(now); err != nil {
			f.log.Error("failed to load the new TLS certificate; still serving the old one", "err", err)
		}
	}
	return f.current, nil
}

// read loads the files if they have changed. The two files are not replaced atomically, so a mismatched pair is retried
// at the next check.
func (f *Files) read(now time.Time) error {
	f.lastCheck = now
	one, err := os.Stat(f.certificate)
	other, errToo := os.Stat(f.key)
	if err := errors.Join(err, errToo); err != nil {
		return err
	}
	age := [2]time.Time{one.ModTime(), other.ModTime()}
	if f.current != nil && age == f.modTimes {
		return nil
	}
	pair, err := LoadKeyPair(f.certificate, f.key)
	if err != nil {
		return fmt.Errorf("%s with %s: %w", f.certificate, f.key, err)
	}
	if left := pair.Leaf.NotAfter.Sub(now); left <= 0 {
		f.log.Warn("TLS certificate has expired", "file", f.certificate, "expired", pair.Leaf.NotAfter)
	}
	f.current, f.modTimes = &pair, age
	return nil
}

// LoadKeyPair is tls.LoadX509KeyPair with errors that name the common mistakes.
func LoadKeyPair(certificateFile, keyFile string) (tls.Certificate, error) {
	chain, err := os.ReadFile(certificateFile)
	key, keyErr := os.ReadFile(keyFile)
	if err := errors.Join(err, keyErr); err != nil {
		return tls.Certificate{}, err
	}
	pair, err := tls.X509KeyPair(chain, key)
	if err == nil {
		return pair, nil
	}
	for block, rest := pem.Decode(key); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "ENCRYPTED PRIVATE KEY" || strings.Contains(block.Headers["Proc-Type"], "ENCRYPTED") {
			return pair, errors.New("the key is encrypted: remove its passphrase with `openssl pkey -in KEY -out NEW`")
		}
	}
	position := 0
	for block, rest := pem.Decode(chain); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		position++
		if _, err := tls.X509KeyPair(pem.EncodeToMemory(block), key); err == nil {
			return pair, fmt.Errorf("the chain is in the wrong order: the key belongs to certificate %d, "+
				"but the server's certificate must come first, followed by its issuers", position)
		}
	}
	return pair, err
}
