// Package marathon is the HTTP API of the services, in the form of Marathon's: what its clients
// send and read. It decides nothing.
package marathon
