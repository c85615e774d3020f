// Package p2ptest runs clusters of real meshes inside one test process. They use libp2p over TCP on 127.0.0.1, with
// random ports and without multicast DNS.
package p2ptest
