// Package encode encodes views of the cluster as JSON or protobuf. It caches the encoded parts of a response for the
// next one, and builds responses one at a time at a limited pace, so that readers do not slow down the leader. It does
// not depend on specific endpoints.
package encode
