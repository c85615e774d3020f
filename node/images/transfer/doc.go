// Package transfer moves image blobs between nodes, so that each blob crosses a site's uplink once. It needs no leader,
// and does nothing while no node is pulling. It verifies nothing itself: the blob store checks every digest.
package transfer
