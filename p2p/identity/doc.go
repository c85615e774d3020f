// Package identity implements the credentials that prove cluster membership: node keys and certificates, the cluster's
// CA and its rotation, join tokens, and the CA-signed documents that authorize a leader. It does no network I/O.
//
//	join token ──digest──▶ CA ──key──▶ certificate ──peer ID──▶ libp2p's handshake
//	    └──secret──▶ key ──▶ join proof     └──peer ID──▶ signature of an announcement
package identity
