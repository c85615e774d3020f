// Package nft builds the nftables rules and transactions of the bridge and the cluster network. It adds a compact rule
// notation to github.com/google/nftables, and runs no external program.
package nft
