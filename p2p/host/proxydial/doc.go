// Package proxydial opens the mesh's TCP connections at sites that have an HTTP proxy. The proxy is only a fallback, so
// that traffic within a site stays direct, and a proxy that is meant for downloads cannot disturb the mesh.
package proxydial
