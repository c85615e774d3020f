// Package network implements `muster network`, which shows and checks the cluster network.
package network
