package config

import (
	"fmt"
	"strings"

	"aead.dev/minisign"
)

// TrustedReleaseKeys parses release_keys. The result is empty only if the setting is.
func (c Config) TrustedReleaseKeys() ([]minisign.PublicKey, error) {
	if c.ReleaseKeys == "" {
		return nil, nil
	}
	texts := strings.Split(c.ReleaseKeys, ",")
	keys := make([]minisign.PublicKey, len(texts))
	for i, text := range texts {
		if err := keys[i].UnmarshalText([]byte(strings.TrimSpace(text))); err != nil {
			return nil, fmt.Errorf("%w: release_keys: %.12q: want the last line of minisign.pub: %w", ErrConfig, text, err)
		}
	}
	return keys, nil
}
