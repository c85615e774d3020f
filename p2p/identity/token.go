package identity

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"unicode"
)

const (
	tokenPrefix   = "muster2-"
	secretSize    = ed25519.SeedSize
	checksumSize  = 4
	MaxTokenAddrs = 16
	maxTokenText  = 8 << 10
)

var tokenText = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)

// Token lets a node join a cluster. It contains a digest that authenticates the cluster, a secret that authenticates
// the joining node, and the addresses to contact. Its text form is muster2-<base32 of digest, secret, addresses and a
// checksum>.
type Token struct {
	Digest    [sha256.Size]byte // hash of the cluster's CA certificate
	Secret    []byte            // 32 random bytes; the seed of the key that signs the join proof
	Addresses []string          // host:port addresses of members

	// Name and Hostname are those of the member that the joining node replaces, or "". Each has at most MaxName bytes.
	Name, Hostname string

	cluster string // cluster ID; "" before the first CA rotation, when Digest determines the ID
}

// Cluster returns the ID of the token's cluster.
func (t Token) Cluster() string {
	if t.cluster != "" {
		return t.cluster
	}
	return clusterID(t.Digest)
}

// NewToken builds a token for the cluster with the given CA certificate. It includes at most MaxTokenAddrs addresses.
func NewToken(caCertificate, secret []byte, addresses []string) Token {
	if len(addresses) > MaxTokenAddrs {
		addresses = addresses[:MaxTokenAddrs]
	}
	t := Token{Digest: digest(caCertificate), Secret: secret, Addresses: addresses}
	if a, err := parseAuthority(caCertificate); err == nil && a.Number > 0 {
		t.cluster = a.Cluster
	}
	return t
}

// String returns the token's text form. After the prefix it has only letters and digits, so that it is easy to copy.
func (t Token) String() string {
	var b bytes.Buffer
	b.Write(t.Digest[:])
	b.Write(t.Secret)
	if id, err := clusterText.DecodeString(strings.ToUpper(t.cluster)); err == nil && len(id) == clusterSize {
		b.WriteByte(kindCluster)
		b.Write(id)
	}
	for _, name := range []string{t.Name, t.Hostname} {
		if t.Name != "" {
			b.Write(append([]byte{kindReplaced, byte(len(name))}, name...))
		}
	}
	for _, a := range t.Addresses {
		writeTokenAddr(&b, a)
	}
	sum := sha256.Sum256(b.Bytes())
	b.Write(sum[:checksumSize])
	return tokenPrefix + tokenText.EncodeToString(b.Bytes())
}

// Type tags of the fields that follow the secret in a token's binary form.
const (
	kindCluster  = 2
	kindReplaced = 3 // occurs twice: for the name, and then for the hostname

	kindIP4  = 4
	kindIP6  = 6
	kindName = 1
)

// writeTokenAddr appends an address to a token's binary form. It skips addresses that are not host:port or are too
// long.
func writeTokenAddr(b *bytes.Buffer, a string) {
	if ap, err := netip.ParseAddrPort(a); err == nil {
		ip := ap.Addr().Unmap().WithZone("")
		kind := byte(kindIP6)
		if ip.Is4() {
			kind = kindIP4
		}
		b.WriteByte(kind)
		b.Write(ip.AsSlice())
		b.Write(binary.BigEndian.AppendUint16(nil, ap.Port()))
		return
	}
	host, port, err := net.SplitHostPort(a)
	n, perr := strconv.ParseUint(port, 10, 16)
	if err != nil || perr != nil || host == "" || len(host) > MaxName {
		return
	}
	b.WriteByte(kindName)
	b.WriteByte(byte(len(host)))
	b.WriteString(host)
	b.Write(binary.BigEndian.AppendUint16(nil, uint16(n)))
}

// ParseToken parses a token, ignoring white space and case. The checksum detects truncated or mistyped tokens.
func ParseToken(text string) (Token, error) {
	var t Token
	if len(text) > maxTokenText {
		return t, fmt.Errorf("%w: too long", ErrBadToken)
	}
	text = strings.ToLower(strings.Map(func(r rune) rune {
		if unicode.IsSpace(r) {
			return -1
		}
		return r
	}, text))
	body, ok := strings.CutPrefix(text, tokenPrefix)
	if !ok {
		return t, fmt.Errorf("%w: it begins with %s", ErrBadToken, tokenPrefix)
	}
	raw, err := tokenText.DecodeString(body)
	if err != nil || len(raw) < len(t.Digest)+secretSize+checksumSize {
		return t, fmt.Errorf("%w: damaged or incomplete", ErrBadToken)
	}
	raw, sum := raw[:len(raw)-checksumSize], raw[len(raw)-checksumSize:]
	if want := sha256.Sum256(raw); !bytes.Equal(sum, want[:checksumSize]) {
		return t, fmt.Errorf("%w: damaged or incomplete", ErrBadToken)
	}
	n := copy(t.Digest[:], raw)
	t.Secret = bytes.Clone(raw[n : n+secretSize])
	rest := raw[n+secretSize:]
	if len(rest) > clusterSize && rest[0] == kindCluster {
		t.cluster = strings.ToLower(clusterText.EncodeToString(rest[1 : 1+clusterSize]))
		rest = rest[1+clusterSize:]
	}
	for _, name := range []*string{&t.Name, &t.Hostname} {
		if len(rest) >= 2 && rest[0] == kindReplaced && len(rest) >= 2+int(rest[1]) {
			end := 2 + int(rest[1])
			*name, rest = string(rest[2:end]), rest[end:]
		}
	}
	t.Addresses, err = readTokenAddrs(rest)
	return t, err
}

func readTokenAddrs(raw []byte) (addrs []string, err error) {
	bad := fmt.Errorf("%w: bad address", ErrBadToken)
	for len(raw) > 0 {
		kind, size := raw[0], 0
		raw = raw[1:]
		switch kind {
		case kindIP4, kindIP6:
			size = map[byte]int{kindIP4: 4, kindIP6: 16}[kind]
		case kindName:
			if len(raw) == 0 {
				return nil, bad
			}
			size, raw = int(raw[0]), raw[1:]
		default:
			return nil, bad
		}
		if len(raw) < size+2 || len(addrs) == MaxTokenAddrs {
			return nil, bad
		}
		host := string(raw[:size])
		if kind != kindName {
			ip, _ := netip.AddrFromSlice(raw[:size])
			host = ip.String()
		}
		port := binary.BigEndian.Uint16(raw[size:])
		addrs = append(addrs, net.JoinHostPort(host, strconv.Itoa(int(port))))
		raw = raw[size+2:]
	}
	return addrs, nil
}
