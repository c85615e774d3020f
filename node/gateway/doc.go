// Package gateway forwards the calls of frameworks and operators from this node to the leader. It keeps their event
// streams open across leader failovers. After a failover, it tells the new leader about launches and kills that may not
// have completed. The package does not depend on HTTP, apart from using its status codes.
package gateway
