// Package inventory collects the facts for the table of nodes.
//
// Each node reports its version, operating system and disk usage when they change, and the leader stores them in the
// replicated state. Reading the table therefore contacts no node, and an offline node keeps its last values across
// elections. The mesh's directory would send each change to many nodes, and drops a node after an hour offline.
package inventory
