package engine

import (
	"cmp"
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"net/netip"
	"time"

	"golang.org/x/crypto/chacha20poly1305"

	"muster/p2p/tunnel"
)

// A probe datagram consists of:
//
//	type 0 (1 byte) | sender's keyID (8) | nonce (24) | encrypted body | tag (16)
//
// The first two fields are authenticated too, so a probe cannot be reflected to its sender. The body is:
//
//	flags (1) | sent (8) | to (18) | number of addresses (1) | addresses (18 each) | padding
const (
	probeType    = 0
	probeHeader  = 1 + len(keyID{})
	probeNonce   = chacha20poly1305.NonceSizeX
	probeExtra   = probeHeader + probeNonce + chacha20poly1305.Overhead
	addressSize  = 18
	minProbeBody = 1 + 8 + addressSize + 1
)

// The flags of a probe.
const (
	flagResponse = 1 << iota
	flagWanted   // the sender has traffic for the receiver, so the receiver should also look for a path
	flagSearch   // asks the receiver to probe all of the sender's addresses, which opens its NAT
	flagSession  // in a response: the sender has a WireGuard session with the receiver
	flagInitiate // asks the receiver to start the handshake, because it does not respond to those of the sender
)

// viaDaemon is a placeholder endpoint that means "relay the packet through the daemon".
var viaDaemon netip.AddrPort

var errMalformedProbe = errors.New("malformed probe")

// probe is a message that tests a path to a peer, or the response to such a message. A response echoes the request's
// fields `sent` and `to`, so the sender needs no state for pending requests.
type probe struct {
	flags byte
	sent  time.Time
	to    netip.AddrPort
	// In a request, addresses holds the sender's own addresses as other nodes have observed them. In a response, it
	// holds the source address of the request.
	addresses []netip.AddrPort
	length    int // size to which a request on a direct path is padded [tunnel.MaxPacket]
}

// probeCipher derives the key for the probes between two nodes from their WireGuard keys.
func probeCipher(private *ecdh.PrivateKey, peer Key) (cipher.AEAD, error) {
	public, err := ecdh.X25519().NewPublicKey(peer[:])
	if err != nil {
		return nil, err
	}
	secret, err := private.ECDH(public)
	if err != nil {
		return nil, err
	}
	key, err := hkdf.Key(sha256.New, secret, nil, "muster tunnel probe 1", chacha20poly1305.KeySize)
	if err != nil {
		return nil, err
	}
	return chacha20poly1305.NewX(key)
}

// seal encodes and encrypts a probe. Requests on a direct path are padded to the maximum packet size, so that a path
// that drops large packets is never chosen.
func (p probe) seal(aead cipher.AEAD, sender keyID) []byte {
	body := binary.BigEndian.AppendUint64([]byte{p.flags}, uint64(p.sent.UnixNano()))
	body = append(appendAddress(body, p.to), byte(len(p.addresses)))
	for _, a := range p.addresses {
		body = appendAddress(body, a)
	}
	if p.flags&flagResponse == 0 && p.to != viaDaemon {
		body = append(body, make([]byte, cmp.Or(p.length, tunnel.MaxPacket)-probeExtra-len(body))...)
	}
	packet := make([]byte, probeHeader+probeNonce, probeExtra+len(body))
	copy(packet[1:], sender[:])
	rand.Read(packet[probeHeader:])
	return aead.Seal(packet, packet[probeHeader:], body, packet[:probeHeader])
}

// probeSender returns the claimed sender of a probe datagram.
func probeSender(packet []byte) (keyID, bool) {
	if len(packet) < probeExtra+minProbeBody {
		return keyID{}, false
	}
	return keyID(packet[1:]), true
}

// openProbe authenticates and decodes a datagram that probeSender has accepted. It overwrites the datagram.
func openProbe(aead cipher.AEAD, packet []byte) (probe, error) {
	sealed := packet[probeHeader+probeNonce:]
	body, err := aead.Open(sealed[:0], packet[probeHeader:probeHeader+probeNonce], sealed, packet[:probeHeader])
	if err != nil {
		return probe{}, err
	}
	return parseProbe(body)
}

func parseProbe(body []byte) (probe, error) {
	if len(body) < minProbeBody {
		return probe{}, errMalformedProbe
	}
	count, list := int(body[minProbeBody-1]), body[minProbeBody:]
	if count > maxLearned || len(list) < count*addressSize {
		return probe{}, errMalformedProbe
	}
	p := probe{flags: body[0], sent: time.Unix(0, int64(binary.BigEndian.Uint64(body[1:]))), to: parseAddress(body[9:])}
	for i := range count {
		p.addresses = append(p.addresses, parseAddress(list[i*addressSize:]))
	}
	return p, nil
}

func appendAddress(buf []byte, a netip.AddrPort) []byte {
	ip := a.Addr().As16()
	return binary.BigEndian.AppendUint16(append(buf, ip[:]...), a.Port())
}

func parseAddress(buf []byte) netip.AddrPort {
	port := binary.BigEndian.Uint16(buf[16:])
	if port == 0 {
		return viaDaemon
	}
	return netip.AddrPortFrom(netip.AddrFrom16([16]byte(buf)).Unmap(), port)
}
