// Package gateway forwards the calls of this node's frameworks and operators to the leader. It keeps their event
// streams open across leader failovers, and tells each new leader which launches and kills the previous one may not
// have completed. It does not depend on HTTP, apart from using its status codes.
package gateway
