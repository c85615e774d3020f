// Package login defines the sessions of routes that have the field login. The leader signs a Session, the Syncer of
// each ingress node stores the public key and the valid tokens in a file, and the proxy verifies sessions against that
// State. The file holds no secret, and a session is not a credential for the cluster.
package login
