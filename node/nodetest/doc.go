// Package nodetest simulates whole clusters in one process, under virtual time, with randomly generated scenarios. Each
// node runs the real quorum, master, links, gateway and agent over a simulated network, with fake containers. The
// package contains only tests.
package nodetest
