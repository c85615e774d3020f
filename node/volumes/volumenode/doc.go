// Package volumenode connects a node's volume server to its agent, its containers and the mesh. See ../DESIGN.md.
package volumenode
