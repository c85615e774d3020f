package certs

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"muster/node/tlscert"
)

// MaxFileBytes limits the total size of one node's certificate files, which is enough for about 100 certificates.
const MaxFileBytes = 512 << 10

// readFiles reads each pair of NAME.crt and NAME.key in dir, and returns their PEM data keyed by NAME. If a pair is
// invalid, its previous content is kept. The operator may be halfway through replacing the two files.
func readFiles(dir string, previous map[string]string) (files map[string]string, problems []error) {
	if dir == "" {
		return nil, nil
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return previous, []error{fmt.Errorf("ingress_cert_dir: %w", err)}
	}
	files, size := map[string]string{}, 0
	for _, e := range entries {
		name, ok := strings.CutSuffix(e.Name(), ".crt")
		if !ok {
			continue
		}
		text, err := readPair(filepath.Join(dir, name))
		if err != nil {
			text, problems = previous[name], append(problems, fmt.Errorf("%s: %w", filepath.Join(dir, e.Name()), err))
		}
		if size += len(text); size > MaxFileBytes {
			return files, append(problems, fmt.Errorf(
				"%s and later files are ignored: %s has more than %d KiB of certificates",
				e.Name(), dir, MaxFileBytes>>10))
		}
		if text != "" {
			files[name] = text
		}
	}
	return files, problems
}

func readPair(base string) (string, error) {
	pair, err := tlscert.LoadKeyPair(base+".crt", base+".key")
	if err != nil {
		return "", err
	}
	if len(pair.Leaf.DNSNames) == 0 {
		return "", fmt.Errorf("the certificate for %q has no DNS name in subjectAltName", pair.Leaf.Subject.CommonName)
	}
	return encodePair(pair.Certificate, pair.PrivateKey)
}
