// Package publisher runs the leader's part of NetworkPolicy enforcement. It publishes the addresses of the pods that
// policies name as peers, and reports where policies are not enforced.
package publisher
