// Package imageclient is the CLI's client for container images. It pushes them to the cluster and pulls them on nodes,
// with a progress bar, and lets nodes inspect them.
package imageclient
