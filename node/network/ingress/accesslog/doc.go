// Package accesslog writes and reads the ingress's access logs, one for each service. The proxy process owns a Writer,
// which never makes a request wait for the disk. The daemon reads the files with Read.
package accesslog
