package users

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
)

// A node keeps a root token in its data directory, so that the machine's administrator cannot be locked out. The node
// accepts the token only from its own machine, and replaces it at each start.
const (
	RootTokenFile   = "root-token.json"
	RootTokenPrefix = TokenPrefix + "root_"
	// RootTokenHeader is set in 401 responses to local clients. Its value is the path of the RootTokenFile.
	RootTokenHeader = "Muster-Root-Token-File"
)

// RootToken is the contents of the RootTokenFile.
type RootToken struct {
	Token     string   `json:"token"`
	Listeners []string `json:"listeners"` // the ip:port of each API that accepts the token
}

// NewRootToken returns a random root token for the APIs at the given addresses.
func NewRootToken(listeners ...string) RootToken {
	return RootToken{RootTokenPrefix + strings.ToLower(rand.Text()+rand.Text()), listeners}
}

// ReadRootToken returns the token in the file that the server at address has named. Any server can name any file.
// Therefore the file must be a root token file that belongs to a node that listens on that address.
func ReadRootToken(path string, address netip.AddrPort) (string, error) {
	if !filepath.IsAbs(path) || filepath.Base(path) != RootTokenFile {
		return "", fmt.Errorf("%q is not a root token file", path)
	}
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	var t RootToken
	if err := errors.Join(json.NewDecoder(io.LimitReader(f, 4<<10)).Decode(&t), f.Close()); err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	for _, text := range t.Listeners {
		l, err := netip.ParseAddrPort(text)
		if err == nil && l.Port() == address.Port() && strings.HasPrefix(t.Token, RootTokenPrefix) &&
			(l.Addr() == address.Addr() || l.Addr().IsUnspecified() && address.Addr().IsLoopback()) {
			return t.Token, nil
		}
	}
	return "", fmt.Errorf("%s does not belong to the node at %s", path, address)
}

// SudoAdvice ends the text of a 401 response to a request for which only the root token is accepted.
const SudoAdvice = "use sudo"
