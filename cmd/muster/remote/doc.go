// Package remote implements the commands that diagnose another node through the mesh. It treats everything that a node
// sends as untrusted text.
package remote
