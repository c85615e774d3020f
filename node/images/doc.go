// Package images stores the images that users push to the cluster. The leader's Catalog records their names in the
// replicated state and keeps each image on three nodes. A Holder stores the images that are assigned to its node.
// Feature connects them to the daemon, and serves all endpoints for images.
package images
